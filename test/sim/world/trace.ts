/**
 * A run's trace: a rolling hash of all events, for checking determinism, and the most recent log
 * lines, for debugging.
 */
import { crc32 } from '../../../src/common/checksum.js';

const MAX_RECENT_LINES = 256;

export class Trace {
  #low = 0x811c_9dc5;
  #high = 0x9e37_79b9;
  #count = 0;
  readonly #textHashes = new Map<string, number>();
  readonly #recent: string[] = [];
  /** Receives every log line, if set. */
  echo: ((line: string) => void) | null = null;

  number(value: number): void {
    const low = value >>> 0;
    this.#low = Math.imul(this.#low ^ low, 0x0100_0193) >>> 0;
    this.#high = (Math.imul(this.#high ^ (this.#low >>> 15), 0x85eb_ca6b) + low) >>> 0;
  }

  text(text: string): void {
    let known = this.#textHashes.get(text);
    if (known === undefined) {
      known = crc32(Buffer.from(text));
      // Bounds the cache in case callers pass free-form text.
      if (this.#textHashes.size < 4096) this.#textHashes.set(text, known);
    }
    this.number(known);
  }

  bytes(bytes: Uint8Array): void {
    this.number(crc32(bytes));
  }

  /** Hashes one timeline event. */
  event(now: number, owner: number, kind: string): void {
    this.#count++;
    this.number(Math.round(now * 1000));
    this.number(owner);
    this.text(kind);
  }

  /** Hashes a log line and adds it to the recent lines. */
  log(now: number, line: string): void {
    const text = `${(now / 1000).toFixed(6)} ${line}`;
    this.number(crc32(Buffer.from(text)));
    if (this.#recent.length >= MAX_RECENT_LINES) this.#recent.splice(0, MAX_RECENT_LINES / 2);
    this.#recent.push(text);
    this.echo?.(text);
  }

  get events(): number {
    return this.#count;
  }

  get hash(): string {
    const hex = (value: number): string => value.toString(16).padStart(8, '0');
    return hex(this.#high) + hex(this.#low);
  }

  last(count: number): readonly string[] {
    return this.#recent.slice(-count);
  }
}
