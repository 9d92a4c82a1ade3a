import { RkvError } from '../../../src/common/errors.js';
import type { Destination } from '../../../src/tools/archive/destination.js';

/** A destination whose objects a test can inspect and damage. */
export class MemoryDestination implements Destination {
  readonly location = 'memory';
  readonly objects = new Map<string, Buffer>();
  /** Runs before each write or deletion, which it can delay or fail. */
  beforeWrite: (name: string) => unknown = () => undefined;

  /** Runs before each read of an object, which it can fail. If it returns bytes, they are read instead. */
  beforeRead: (name: string) => Buffer | undefined = () => undefined;

  async create(name: string, data: Buffer): Promise<boolean> {
    await this.beforeWrite(name);
    if (this.objects.has(name)) return false;
    this.objects.set(name, data);
    return true;
  }

  async replace(name: string, data: Buffer): Promise<void> {
    await this.beforeWrite(name);
    this.objects.set(name, data);
  }

  async upload<T>(name: string, fill: (write: (bytes: Buffer) => Promise<void>) => Promise<T>) {
    const parts: Buffer[] = [];
    const result = await fill(async (bytes) => void parts.push(bytes));
    await this.replace(name, Buffer.concat(parts));
    return result;
  }

  async read(name: string): Promise<Buffer | null> {
    return this.beforeRead(name) ?? this.objects.get(name) ?? null;
  }

  async *stream(name: string): AsyncIterable<Buffer> {
    const data = this.beforeRead(name) ?? this.objects.get(name);
    if (data === undefined) throw new RkvError('NOT_FOUND', `${name} does not exist`);
    yield data;
  }

  async listDirectories(): Promise<string[]> {
    return [...new Set([...this.objects.keys()].flatMap((name) => name.split('/').slice(0, -1)))];
  }

  async list(directory: string) {
    return [...this.objects]
      .filter(([name]) => name.startsWith(`${directory}/`))
      .map(([name, data]) => ({ name: name.slice(directory.length + 1), bytes: data.length }));
  }

  async removeDirectory(directory: string, last: string): Promise<void> {
    const others = (await this.list(directory))
      .map(({ name }) => name)
      .filter((name) => name !== last);
    for (const name of [...others, last]) {
      await this.beforeWrite(`${directory}/${name}`);
      this.objects.delete(`${directory}/${name}`);
    }
  }

  close(): void {}
}
