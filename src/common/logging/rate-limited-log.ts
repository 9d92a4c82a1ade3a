/**
 * Rate-limits warnings that remote clients can trigger, so that they cannot flood the log. Each
 * (host, message) pair is logged once per minute, followed by a count of suppressed repeats.
 */
import type { Clock, Timer } from '../clock.js';
import type { Logger } from './logger.js';

const WINDOW_MS = 60_000;
/** Maximum (host, message) pairs tracked per window. Further hosts are grouped as "others". */
const MAX_SENDERS = 256;

interface Sender {
  readonly address: string;
  readonly message: string;
  /** Number of suppressed repeats. */
  more: number;
}

/** Returns the host of `host:port`. A client's port changes with every connection. */
export const stripPort = (from: string): string => from.replace(/:\d+$/, '');

export class RateLimitedLog {
  readonly #clock: Clock;
  readonly #logger: Pick<Logger, 'warn'>;
  readonly #senders = new Map<string, Sender>();
  #timer: Timer | null = null;

  constructor(clock: Clock, logger: Pick<Logger, 'warn'>) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** @param from - The remote `host:port`. */
  warn(from: string, fields: Readonly<Record<string, unknown>>, message: string): void {
    const host = stripPort(from);
    const isNew = !this.#senders.has(`${host} ${message}`);
    const address = isNew && this.#senders.size >= MAX_SENDERS ? 'others' : host;
    const key = `${address} ${message}`;
    const sender = this.#senders.get(key);
    if (sender !== undefined) {
      sender.more++;
      return;
    }
    this.#senders.set(key, { address, message, more: 0 });
    this.#timer ??= this.#clock.after(WINDOW_MS, () => this.flush());
    this.#logger.warn(fields, message);
  }

  /** Logs the suppressed counts and resets the window. Also call it on shutdown. */
  flush(): void {
    this.#timer?.cancel();
    this.#timer = null;
    for (const { address, message, more } of this.#senders.values()) {
      if (more > 0) this.#logger.warn({ address, more }, message);
    }
    this.#senders.clear();
  }
}
