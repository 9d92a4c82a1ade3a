/**
 * Makes a connection wait before it buffers a large request or reply. Hundreds of clients that each
 * transfer a large value then take turns, instead of being evicted.
 */
import type { Timer } from '../../common/clock.js';
import type { TransferQuota } from '../../server/client-pool.js';
import type { RespContext } from '../registry.js';

export class MemoryGate {
  readonly #context: RespContext;
  readonly #quota: TransferQuota;
  readonly #onAdmitted: () => void;
  /** Whether the current transfer has been admitted. */
  #isOpen = false;
  #wantedBytes = 0;
  /** Charged for the admitted transfers since the connection was last idle. */
  #heldBytes = 0;
  /** Frees the bytes of a client that stalls or blocks, so that it cannot hold up the others. */
  #stallTimer: Timer | null = null;

  /** @param queue - Names the user and the direction. Requests and replies must not wait for each other. */
  constructor(context: RespContext, queue: string, onAdmitted: () => void) {
    this.#context = context;
    this.#quota = context.pool.transferQuotaOf(queue, context.limits.largeRequestBytes);
    this.#onAdmitted = onAdmitted;
  }

  get isWaiting(): boolean {
    return this.#quota.waiting.has(this.#open);
  }

  /** Returns false if the current transfer must wait for `onAdmitted`. */
  admit(bytes: number): boolean {
    // The size of a request with many arguments shows only as it arrives.
    const growth = this.#isOpen && this.#heldBytes > 0 ? Math.max(0, bytes - this.#wantedBytes) : 0;
    this.#heldBytes += growth;
    this.#quota.charge(growth);
    this.#wantedBytes = bytes;
    if (this.#isOpen) return true;
    if (this.#quota.hasRoom) this.#open();
    else this.#quota.waiting.add(this.#open);
    return this.#isOpen;
  }

  /** Call when the current transfer is buffered in full. */
  onBuffered(): void {
    this.#isOpen = false;
    this.#quota.waiting.delete(this.#open);
  }

  /** Call when the buffered transfers have been freed. */
  onIdle(): void {
    this.#shrinkTo(this.#isOpen ? this.#wantedBytes : 0);
  }

  close(): void {
    this.onBuffered();
    this.#shrinkTo(0);
  }

  readonly #open = (): void => {
    const { clock, limits } = this.#context;
    this.#isOpen = true;
    this.#heldBytes += this.#wantedBytes;
    this.#quota.charge(this.#wantedBytes);
    this.#stallTimer?.cancel();
    this.#stallTimer = clock.after(limits.timeoutMs, () => this.#shrinkTo(0));
    if (this.#quota.waiting.delete(this.#open)) this.#onAdmitted();
  };

  #shrinkTo(bytes: number): void {
    const freedBytes = this.#heldBytes - bytes;
    if (freedBytes <= 0) return;
    this.#heldBytes = bytes;
    if (bytes === 0) this.#stallTimer?.cancel();
    this.#quota.charge(-freedBytes);
  }
}
