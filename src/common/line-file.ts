/** A file written line by line, which knows at its end whether all of it is there. */
import { createWriteStream, type WriteStream } from 'node:fs';

export class LineFile {
  readonly #file: WriteStream;
  #failure: Error | null = null;
  #end: Promise<string | null> | null = null;

  private constructor(file: WriteStream) {
    this.#file = file;
    file.on('error', (error) => {
      this.#failure = error;
    });
  }

  /** Rejects with the system's error when the file cannot be written. */
  static async open(path: string): Promise<LineFile> {
    const file = createWriteStream(path);
    await new Promise<void>((resolve, reject) => {
      file.once('open', () => resolve());
      file.once('error', reject);
    });
    return new LineFile(file);
  }

  write(line: string): void {
    this.#file.write(`${line}\n`);
  }

  /** Resolves with the reason why lines are missing; null: none is. May be called again. */
  close(): Promise<string | null> {
    this.#end ??= new Promise((resolve) => {
      // It hears of a failure before the event tells of it.
      this.#file.end((error?: Error | null) => {
        this.#failure ??= error ?? null;
        resolve(this.#failure?.message ?? null);
      });
    });
    return this.#end;
  }
}
