/** A line-oriented file with a trailer line, so that readers can detect truncation. */
import type { LineFile } from './line-file.js';

export abstract class Recording {
  readonly #file: LineFile;
  readonly #trailer: string;

  constructor(file: LineFile, markers: { readonly first: string; readonly last: string }) {
    this.#file = file;
    this.#trailer = markers.last;
    file.write(markers.first);
  }

  protected write(line: string): void {
    this.#file.write(line);
  }

  /**
   * Writes the trailer and closes the file. Call it once every operation has been recorded.
   *
   * @returns The write error's message, or null if the file is complete.
   */
  end(): Promise<string | null> {
    this.#file.write(this.#trailer);
    return this.#file.close();
  }

  /** Closes the file without a trailer, so an unfinished recording reads as truncated. */
  close(): Promise<string | null> {
    return this.#file.close();
  }
}
