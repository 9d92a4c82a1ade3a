/**
 * Slows down the writers of an index whose indexer has fallen behind.
 *
 * Indexing a text can take several times as long as storing it. During a bulk load the marked keys would
 * then pile up without end, and queries would wait for them. So a node whose indexer is behind in a shard
 * that it leads tells all nodes. Each of them holds back its clients' writes to that index's keys.
 *
 * Writes wait on the node that received them, before they take a lock or join a group. Clients with
 * other keys therefore never wait behind them. The delay only protects queries, and correctness does not
 * depend on it. So everything that could keep writes waiting is bounded:
 *
 * - An announcement lapses unless the indexer's next steps renew it. A stuck indexer holds nothing back.
 * - A write waits for at most `MAX_DELAY_MS`.
 * - Followers announce nothing, or one slow node would slow down the whole cluster.
 */

import { toByteKey } from '../../common/bytes.js';
import type { Clock, Timer } from '../../common/clock.js';
import type { MonoMs } from '../../common/time.js';
import { Phase } from '../../common/trace.js';
import { namedKeys, type Request } from '../../kv/request.js';
import type { NodeId, StoragePrefix } from '../../shard/ids.js';
import { hasIndexedPrefix } from '../../storage/store/index/definition.js';
import type { IndexStore } from '../../storage/store/index/index-store.js';
import type { IndexId } from '../../storage/store/index/types.js';
import type { Messenger, RemoteCall } from '../peers/messenger.js';
import { deadlineAfter } from '../router/deadline.js';
import type { Routed, Router } from '../router/types.js';

const MAX_DELAY_MS = 2000;
const ANNOUNCEMENT_MS = 1000;
const RENEW_AFTER_MS = ANNOUNCEMENT_MS / 4;
const CHECK_INTERVAL_MS = 50;
/** The first keys of a larger request decide for all. */
const MAX_CHECKED_KEYS = 1024;

interface Announcement {
  readonly node: NodeId;
  /** Empty once the indexer has caught up. */
  readonly indexIds: readonly IndexId[];
}

interface HeldWrite {
  readonly routed: Routed;
  readonly heldAt: MonoMs;
  readonly releaseAt: number;
  readonly send: (routed: Routed) => void;
}

export interface BackPressureDeps {
  readonly clock: Clock;
  readonly messenger: Pick<Messenger, 'node' | 'define'>;
  readonly indexes: Pick<IndexStore, 'definitions' | 'backlogged' | 'onStep'>;
  readonly livePeers: () => readonly NodeId[];
  /** Whether this node leads a shard that has buckets under the storage prefix. */
  readonly leads: (storagePrefix: StoragePrefix) => boolean;
}

export class IndexBackPressure {
  readonly #deps: BackPressureDeps;
  readonly #announce: RemoteCall<Announcement, null>;
  #announced = { indexIds: '', at: -Infinity };
  /** The announcements that are in force, by node. */
  readonly #backlogs = new Map<NodeId, { indexIds: readonly IndexId[]; endsAt: number }>();
  /** In arrival order. */
  #held: HeldWrite[] = [];
  /** The client sessions that have a held write. A session's writes must keep their order. */
  #heldSessions = new Set<string>();
  #timer: Timer | null = null;

  constructor(deps: BackPressureDeps) {
    this.#deps = deps;
    this.#announce = deps.messenger.define(
      'indexBacklog',
      'json',
      ({ node, indexIds }: Announcement) => {
        const endsAt = deps.clock.monotonic() + ANNOUNCEMENT_MS;
        this.#backlogs.set(node, { indexIds, endsAt });
        this.#release();
        return null;
      },
    );
    deps.indexes.onStep(() => this.#onIndexerStep());
  }

  /** Returns a router that delays clients' writes before it passes them to `router`. */
  guard(router: Router): Router {
    return {
      execute: (routed, done) => {
        const isCalm = this.#backlogs.size === 0 && this.#held.length === 0;
        if (isCalm || !this.#mustWait(routed)) router.execute(routed, done);
        else this.#hold(routed, (released) => router.execute(released, done));
      },
    };
  }

  #onIndexerStep(): void {
    const { clock, indexes, messenger, livePeers, leads } = this.#deps;
    const behind = indexes.backlogged.filter(({ storagePrefix }) => leads(storagePrefix));
    const indexIds = [...new Set(behind.map(({ indexId }) => indexId))];
    const now = clock.monotonic();
    const isRenewalDue = indexIds.length > 0 && now - this.#announced.at >= RENEW_AFTER_MS;
    if (indexIds.join() === this.#announced.indexIds && !isRenewalDue) return;
    this.#announced = { indexIds: indexIds.join(), at: now };
    const { node } = messenger;
    for (const to of [node, ...livePeers()])
      void this.#announce(to, { node, indexIds }, ANNOUNCEMENT_MS);
  }

  #mustWait(routed: Routed): boolean {
    if (!routed.work.isWrite || routed.requester === undefined) return false;
    return this.#followsHeldWrite(routed) || this.#hasBackloggedKey(routed.work);
  }

  #followsHeldWrite({ requestId }: Routed): boolean {
    return requestId !== null && this.#heldSessions.has(requestId.session);
  }

  #hasBackloggedKey(request: Request): boolean {
    const indexes = [...this.#backlogs.values()]
      .flatMap(({ indexIds }) => indexIds)
      .flatMap((id) => this.#deps.indexes.definitions.get(id) ?? []);
    let count = 0;
    for (const { database, key } of indexes.length > 0 ? namedKeys(request) : []) {
      const name = toByteKey(key);
      if (database === 0 && indexes.some((index) => hasIndexedPrefix(index, name))) return true;
      if (++count === MAX_CHECKED_KEYS) break;
    }
    return false;
  }

  #hold(routed: Routed, send: HeldWrite['send']): void {
    const heldAt = this.#deps.clock.monotonic();
    // A client's own deadline cannot move, so the wait leaves half of the time for the write.
    const releaseAt = heldAt + Math.min(MAX_DELAY_MS, (routed.deadline - heldAt) / 2);
    routed.trace?.enter(Phase.admission, heldAt);
    this.#held.push({ routed, heldAt, releaseAt, send });
    if (routed.requestId !== null) this.#heldSessions.add(routed.requestId.session);
  }

  /** Forgets the announcements that have ended, and sends the writes that need not wait any longer. */
  #release(): void {
    const { clock } = this.#deps;
    const now = clock.monotonic();
    for (const [node, { indexIds, endsAt }] of this.#backlogs)
      if (indexIds.length === 0 || endsAt <= now) this.#backlogs.delete(node);
    const held = this.#held;
    const released: HeldWrite[] = [];
    this.#held = [];
    this.#heldSessions = new Set();
    for (const write of held) {
      const { routed, releaseAt } = write;
      const isOverdue = now >= releaseAt || routed.requester?.hasLeft === true;
      if (this.#followsHeldWrite(routed) || (!isOverdue && this.#hasBackloggedKey(routed.work))) {
        this.#held.push(write);
        if (routed.requestId !== null) this.#heldSessions.add(routed.requestId.session);
      } else released.push(write);
    }
    for (const { routed, heldAt, send } of released) {
      routed.deadline = deadlineAfter(routed, { reason: 'back-pressure', waitedMs: now - heldAt });
      send(routed);
    }
    if (this.#timer !== null || this.#backlogs.size + this.#held.length === 0) return;
    this.#timer = clock.after(CHECK_INTERVAL_MS, () => {
      this.#timer = null;
      this.#release();
    });
  }
}
