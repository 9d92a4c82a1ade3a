/** A minimal write-ahead log: a preallocated ring file with O_DSYNC and group commit. */
import { closeSync, constants, fsyncSync, openSync, write, writeSync } from 'node:fs';

const FILE_BYTES = 256 * 2 ** 20;

export class SyncedLog {
  readonly #file: number;
  #position = 0;
  #pending: { body: Buffer; done: () => void }[] = [];
  #busy = false;

  constructor(path: string) {
    const file = openSync(path, 'w');
    const zeros = Buffer.alloc(2 ** 20);
    for (let offset = 0; offset < FILE_BYTES; offset += zeros.length) writeSync(file, zeros);
    fsyncSync(file);
    closeSync(file);
    this.#file = openSync(path, constants.O_WRONLY | constants.O_DSYNC);
  }

  /** Calls `done` once `body` is durable. */
  append(body: Buffer, done: () => void): void {
    this.#pending.push({ body, done });
    if (this.#busy) return;
    this.#busy = true;
    setImmediate(() => this.#writeFrame());
  }

  #writeFrame(): void {
    const records = this.#pending;
    this.#pending = [];
    const frame = Buffer.concat(records.map(({ body }) => body));
    if (this.#position + frame.length > FILE_BYTES) this.#position = 0;
    const position = this.#position;
    this.#position += frame.length;
    write(this.#file, frame, 0, frame.length, position, (error) => {
      if (error !== null) throw error;
      for (const { done } of records) done();
      if (this.#pending.length > 0) this.#writeFrame();
      else this.#busy = false;
    });
  }
}
