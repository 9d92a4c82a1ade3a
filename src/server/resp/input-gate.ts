/**
 * Makes a connection wait, with its socket paused, before it receives the rest of a large request.
 * Hundreds of clients that each send a large value then take turns, instead of being evicted.
 */
import type { Timer } from '../../common/clock.js';
import type { LargeRequests } from '../client-pool.js';
import type { RespContext } from './registry.js';

export class InputGate {
  readonly #context: RespContext;
  readonly #requests: LargeRequests;
  readonly #onAdmitted: () => void;
  /** Whether the request that is arriving has been admitted. */
  #isOpen = false;
  #wantedBytes = 0;
  /** Charged for the admitted requests since the connection was last idle. */
  #heldBytes = 0;
  /** Frees the bytes of a client that stalls or blocks, so that it cannot hold up the others. */
  #lease: Timer | null = null;

  constructor(context: RespContext, user: string, onAdmitted: () => void) {
    this.#context = context;
    this.#requests = context.pool.largeRequestsOf(user, context.limits.largeRequestBytes);
    this.#onAdmitted = onAdmitted;
  }

  /** Returns false if the request that is arriving must wait for `onAdmitted`. */
  admit(bytes: number): boolean {
    if (this.#isOpen) return true;
    this.#wantedBytes = bytes;
    if (this.#requests.hasRoom) this.#open();
    else this.#requests.waiting.add(this.#open);
    return this.#isOpen;
  }

  /** Call when a request has arrived in full. */
  onRequestEnd(): void {
    this.#isOpen = false;
    this.#requests.waiting.delete(this.#open);
  }

  /** Call when all requests that have arrived are answered. */
  onIdle(): void {
    this.#keep(this.#isOpen ? this.#wantedBytes : 0);
  }

  close(): void {
    this.onRequestEnd();
    this.#keep(0);
  }

  readonly #open = (): void => {
    const { clock, limits } = this.#context;
    this.#isOpen = true;
    this.#heldBytes += this.#wantedBytes;
    this.#requests.charge(this.#wantedBytes);
    this.#lease?.cancel();
    this.#lease = clock.after(limits.timeoutMs, () => this.#keep(0));
    if (this.#requests.waiting.delete(this.#open)) this.#onAdmitted();
  };

  #keep(bytes: number): void {
    const freedBytes = this.#heldBytes - bytes;
    if (freedBytes <= 0) return;
    this.#heldBytes = bytes;
    if (bytes === 0) this.#lease?.cancel();
    this.#requests.charge(-freedBytes);
  }
}
