/** A file written line by line whose last line tells that it came to its end. */
import type { LineFile } from './line-file.js';

export abstract class Recording {
  readonly #file: LineFile;
  readonly #last: string;

  constructor(file: LineFile, marks: { readonly first: string; readonly last: string }) {
    this.#file = file;
    this.#last = marks.last;
    file.write(marks.first);
  }

  protected write(line: string): void {
    this.#file.write(line);
  }

  /**
   * To be called when everything that began has its line. Resolves with the reason why lines are
   * missing; null: none is.
   */
  end(): Promise<string | null> {
    this.#file.write(this.#last);
    return this.#file.close();
  }

  /** Leaves a recording that did not come to its end as one that was cut off. */
  close(): Promise<string | null> {
    return this.#file.close();
  }
}
