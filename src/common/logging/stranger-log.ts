/**
 * Lines that those outside cause. Who sends rubbish, or the same mistake again and again, must not
 * fill the log: of an address and a sentence the first of a minute is written, and at its end how
 * many came after it.
 */
import type { Clock, Timer } from '../clock.js';
import type { Logger } from './logger.js';

const MINUTE_MS = 60_000;
/** Addresses with their sentences; what comes from more of them in a minute is counted as one. */
const MAX_SENDERS = 256;

interface Sender {
  readonly address: string;
  readonly message: string;
  /** Lines that were not written. */
  more: number;
}

/** `host` of `host:port`: the port is another one with each connection. */
export const hostOf = (from: string): string => from.replace(/:\d+$/, '');

export class StrangerLog {
  readonly #clock: Clock;
  readonly #logger: Pick<Logger, 'warn'>;
  readonly #senders = new Map<string, Sender>();
  #timer: Timer | null = null;

  constructor(clock: Clock, logger: Pick<Logger, 'warn'>) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** `from` is host:port. */
  warn(from: string, fields: Readonly<Record<string, unknown>>, message: string): void {
    const host = hostOf(from);
    const isNew = !this.#senders.has(`${host} ${message}`);
    const address = isNew && this.#senders.size >= MAX_SENDERS ? 'others' : host;
    const key = `${address} ${message}`;
    const sender = this.#senders.get(key);
    if (sender !== undefined) {
      sender.more++;
      return;
    }
    this.#senders.set(key, { address, message, more: 0 });
    this.#timer ??= this.#clock.after(MINUTE_MS, () => this.end());
    this.#logger.warn(fields, message);
  }

  /** The minute is over, or the door closes: says what was not written. */
  end(): void {
    this.#timer?.cancel();
    this.#timer = null;
    for (const { address, message, more } of this.#senders.values()) {
      if (more > 0) this.#logger.warn({ address, more }, message);
    }
    this.#senders.clear();
  }
}
