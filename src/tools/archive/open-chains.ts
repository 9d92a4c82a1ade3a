/**
 * Tracks which chains receive the archiver's changes, and the last point that can be restored from them.
 *
 * Usually one chain is open. A new chain cannot be restored until its full backup is stored, which may
 * take an hour or fail. So the old chain stays open for that long, and both get every change:
 *
 * | Time  | Event                                       | State     | Open chains | Last point is in |
 * |-------|---------------------------------------------|-----------|-------------|------------------|
 * | 01:00 |                                             | `single`  | 3           | chain 3          |
 * | 02:00 | A scheduled full backup starts chain 4.     | `overlap` | 3 and 4     | chain 3          |
 * | 02:10 | That backup is stored, and chain 3 closes.  | `single`  | 4           | chain 4          |
 * | 09:00 | The nodes have lost a change: a gap.        | `none`    |             | chain 4          |
 * | 09:01 | An unscheduled full backup starts chain 5.  | `single`  | 5           | chain 4          |
 * | 09:11 | That backup is stored.                      | `single`  | 5           | chain 5          |
 *
 * Had the backup of 02:00 failed, chain 4 would have closed instead, and chain 3 would lack nothing.
 *
 * Only the archiver's loop opens and closes chains, so they cannot change while it awaits a read or a
 * seal. Background work only sets a chain's `status`, and the loop acts on that in `closeFinished`.
 */
import type { FeedVersion } from '../../api/archive.js';
import { unreachable } from '../../common/assert.js';
import type { ChainWriter } from './chain-writer.js';
import type { Lease } from './lease.js';
import type { ChainState, Point } from './segment.js';

/**
 * - `awaiting-full`: the full backup is still being written, so no point can be restored yet.
 * - `restorable`: the destination has the full backup.
 * - `abandoned`: the full backup failed, or verification found damage. The chain is about to close.
 */
type ChainStatus = 'awaiting-full' | 'restorable' | 'abandoned';

/** A chain that receives changes. */
export interface OpenChain {
  readonly writer: ChainWriter;
  /** The last version of the chain's own feed. The lease may have moved on to another feed. */
  version: FeedVersion;
  status: ChainStatus;
  /** The state after its last uploaded segment, or null before the first upload. */
  uploaded: ChainState | null;
  /** The wall-clock offset at its full backup. With any other, the chain's age is unknown. */
  readonly wallOffsetMs: number;
}

type State =
  /** Changes are not being archived. The next step is a full backup. */
  | { readonly kind: 'none' }
  | { readonly kind: 'single'; readonly chain: OpenChain }
  /** `newer` is to succeed `older`. Both are at the same position. */
  | { readonly kind: 'overlap'; readonly older: OpenChain; readonly newer: OpenChain };

const NONE: State = { kind: 'none' };

const keepUnlessAbandoned = (chain: OpenChain): State =>
  chain.status === 'abandoned' ? NONE : { kind: 'single', chain };

export class OpenChains {
  readonly #lease: Lease;
  #state: State = NONE;
  #lastPoint: Point | null = null;

  /** @param lease - Reports the time of the last point to the cluster. */
  constructor(lease: Lease) {
    this.#lease = lease;
  }

  get state(): State['kind'] {
    return this.#state.kind;
  }

  /** Oldest first. */
  get all(): readonly OpenChain[] {
    const state = this.#state;
    switch (state.kind) {
      case 'none':
        return [];
      case 'single':
        return [state.chain];
      case 'overlap':
        return [state.older, state.newer];
      default:
        return unreachable(state);
    }
  }

  get oldest(): OpenChain | undefined {
    return this.all[0];
  }

  get newest(): OpenChain | undefined {
    return this.all.at(-1);
  }

  /** The number of the newest open chain that is restorable, or null if there is none. */
  get current(): number | null {
    const chain = this.all.findLast(({ status }) => status === 'restorable');
    return chain?.writer.identity.chain ?? null;
  }

  /** The last point that is known to be restorable. Its chain may have closed since. */
  get lastPoint(): Point | null {
    return this.#lastPoint;
  }

  /** Whether this is the newer chain of an overlap. */
  isSuccessor(chain: OpenChain): boolean {
    return this.#state.kind === 'overlap' && this.#state.newer === chain;
  }

  /** Must not be called during an overlap. A chain that is already open must be at the same position. */
  open(chain: OpenChain): void {
    const older = this.newest;
    this.#state = older ? { kind: 'overlap', older, newer: chain } : { kind: 'single', chain };
  }

  /**
   * Closes the chains that are abandoned or have a restorable successor. Their unsealed changes are
   * dropped. That loses nothing in the second case, because the successor has the same changes.
   */
  closeFinished(): void {
    const state = this.#state;
    if (state.kind === 'single') this.#state = keepUnlessAbandoned(state.chain);
    else if (state.kind === 'overlap') {
      const { older, newer } = state;
      if (newer.status === 'abandoned') this.#state = keepUnlessAbandoned(older);
      else if (newer.status === 'restorable' || older.status === 'abandoned')
        this.#state = { kind: 'single', chain: newer };
    }
  }

  closeAll(): void {
    this.#state = NONE;
  }

  /**
   * Moves `lastPoint` up to what the chain has uploaded. A point needs both the full backup and the
   * segments before it, and either can arrive last, so call this after each of them.
   */
  advanceLastPoint({ status, uploaded }: OpenChain): void {
    if (status !== 'restorable' || uploaded === null) return;
    // A segment of chain 3 may still be in the spool when chain 4 becomes restorable.
    if (uploaded.lastPoint.chain < (this.#lastPoint?.chain ?? 0)) return;
    this.#lastPoint = uploaded.lastPoint;
    this.#lease.lastPointAt = uploaded.lastPoint.time;
  }

  /**
   * Gives up on a damaged chain, whose last point then no longer counts as restorable.
   *
   * @returns False, having done nothing, if no open chain has this number.
   */
  abandon(damaged: number): boolean {
    const chain = this.all.find(({ writer }) => writer.identity.chain === damaged);
    if (chain === undefined) return false;
    chain.status = 'abandoned';
    if (this.#lastPoint?.chain === damaged) {
      this.#lastPoint = null;
      this.#lease.lastPointAt = chain.writer.identity.startedAt;
    }
    return true;
  }
}
