/** Writes the history file of `rkv bench --record` and `rkv chaos --record`, for `rkv verify`. */
import { once } from 'node:events';
import { createWriteStream, type WriteStream } from 'node:fs';
import { finished } from 'node:stream/promises';
import { RkvError } from '../common/errors.js';
import { type HistoryResult, RECORDING_BEGIN, RECORDING_END } from './verify/history.js';

/** The clock of a history, in microseconds. */
export const nowUs = (): number => performance.now() * 1000;

/** Unless it was definitely rejected, a write may have been applied (e.g. the replica stopped). */
export const failedWriteResult = ({ kind }: RkvError): HistoryResult =>
  kind === 'refused' || kind === 'usage' ? 'refused' : 'unknown';

export class HistoryRecorder {
  readonly #file: WriteStream;
  /** Write errors are reported when the file is closed. */
  readonly #failure: Promise<string | null>;

  private constructor(file: WriteStream) {
    this.#file = file;
    this.#failure = finished(file).then(
      () => null,
      (error: Error) => error.message,
    );
    this.write(RECORDING_BEGIN);
  }

  /** @throws {RkvError} `USAGE` if the file cannot be opened for writing. */
  static async open(path: string): Promise<HistoryRecorder> {
    const file = createWriteStream(path);
    await once(file, 'open').catch((error: Error) => {
      throw new RkvError('USAGE', `--record: ${error.message}`);
    });
    return new HistoryRecorder(file);
  }

  write(line: string): void {
    this.#file.write(`${line}\n`);
  }

  /**
   * Writes the trailer and closes the file. Call it once every operation has been recorded.
   *
   * @returns The write error's message, or null if the file is complete.
   */
  end(): Promise<string | null> {
    this.write(RECORDING_END);
    return this.close();
  }

  /** Closes the file without a trailer, so an unfinished recording reads as truncated. Idempotent. */
  close(): Promise<string | null> {
    this.#file.end();
    return this.#failure;
  }
}
