/** A line-oriented file writer that reports write errors when it is closed. */
import { createWriteStream, type WriteStream } from 'node:fs';

export class LineFile {
  readonly #file: WriteStream;
  #failure: Error | null = null;
  #closing: Promise<string | null> | null = null;

  private constructor(file: WriteStream) {
    this.#file = file;
    file.on('error', (error) => {
      this.#failure = error;
    });
  }

  /** Rejects with the system error if the file cannot be opened for writing. */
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

  /** Resolves with the write error's message, or null if every line was written. Idempotent. */
  close(): Promise<string | null> {
    this.#closing ??= new Promise((resolve) => {
      // This callback receives the error before the 'error' event fires.
      this.#file.end((error?: Error | null) => {
        this.#failure ??= error ?? null;
        resolve(this.#failure?.message ?? null);
      });
    });
    return this.#closing;
  }
}
