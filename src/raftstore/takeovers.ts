/**
 * Applies commit-merge entries on every node that hosts both shards.
 *
 * 1. The target blocks before the entry until the local source replica has applied its freeze,
 *   which is known to be committed.
 * 2. In one synchronous step, the target absorbs the source's data and the source replica stops.
 * 3. The source's tombstone is written after the merge is flushed. A crash before that restores
 *   both replicas, and the target replays the merge.
 *
 * The target waits indefinitely and never quarantines itself: after a power failure, every node may
 * first have to recreate the source by replaying the split that created it. The only shortcut is a
 * snapshot from a target replica that has already applied the merge.
 */
import type { GroupId, LogIndex, MonoMs, ReplicaId } from '../common/ids.js';
import type { Descriptor } from '../common/shard/descriptor.js';
import {
  type AppliedMerge,
  type CommitMergeRequest,
  canCommitMerge,
} from '../common/shard/merge.js';
import type { CommittedEntry } from '../kv/types.js';
import { decodeEntry } from '../rpc/codec/entry/codec.js';
import type { Host } from './host.js';
import { isPast } from './merges.js';
import type { Replica } from './replica/replica.js';
import type { HostParts } from './types.js';
import type { Merged } from './wishes.js';

export interface MergeNews {
  readonly target: Descriptor;
  readonly source: GroupId;
  /** Whether this node leads the target. */
  readonly leads: boolean;
}

/** After this long, a blocked target gives up leadership and requests a snapshot. */
const PATIENCE_MS = 2_000;
const LOOK_EVERY_MS = 1_000;

interface Waiting {
  readonly order: CommitMergeRequest;
  readonly since: MonoMs;
}

interface Grave {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  /** The tombstone may be written once this group is flushed up to `index`. */
  readonly heir: GroupId;
  readonly index: LogIndex;
}

export class Takeovers {
  readonly #host: Host;
  readonly #parts: HostParts;
  readonly #waiting = new Map<GroupId, Waiting>();
  #graves: readonly Grave[] = [];
  readonly #listeners: ((merge: MergeNews) => void)[] = [];
  #lookDue: MonoMs;

  constructor(host: Host, parts: HostParts) {
    this.#host = host;
    this.#parts = parts;
    this.#lookDue = parts.clock.monotonic();
  }

  /** Subscribes to merges applied on this node. */
  onMerge(listener: (merge: MergeNews) => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Whether the entry must wait for the local source to freeze. If so, the target is woken later.
   */
  mustWait(target: Descriptor, entry: CommittedEntry): boolean {
    const { shard: group } = target;
    const payload = entry.payload ?? decodeEntry(entry.bytes);
    const order =
      payload.kind === 'takeover' && canCommitMerge(target, payload.request)
        ? payload.request
        : null;
    if (order === null || this.#isReady(order)) {
      this.#goOn(group);
      return false;
    }
    if (!this.#waiting.has(group)) {
      this.#waiting.set(group, { order, since: this.#parts.clock.monotonic() });
      this.#host.replicas.get(order.source)?.learnCommit(order.frozenAt);
    }
    return true;
  }

  #goOn(group: GroupId): void {
    if (!this.#waiting.delete(group)) return;
    this.#host.replicas.get(group)?.core.setMayLead(this.#host.duties.mayLead);
  }

  #isReady({ source, attempt }: CommitMergeRequest): boolean {
    const replica = this.#host.replicas.get(source);
    if (replica === undefined || replica.silent) return false;
    const { pact } = replica.descriptor;
    return pact.kind === 'frozen' && pact.attempt === attempt;
  }

  /** Wakes any target that is waiting for `group` to freeze. */
  onPact(group: GroupId): void {
    for (const [target, { order }] of this.#waiting) {
      if (order.source === group) this.#host.wake(target);
    }
  }

  /** Step 2. Runs synchronously after the entry is applied. */
  after(target: Replica, { request, source }: AppliedMerge): void {
    const { source: group } = request;
    const { replicas, life } = this.#host;
    const { group: heir, descriptor, leads } = target;
    this.#parts.say('shards merged', { group: heir, source: group });
    const replica = replicas.get(group);
    replicas.delete(group);
    replica?.stop();
    replica?.end().catch((error: unknown) => this.#parts.onFatal(error));
    life.forbid({ group, replica: source.replica });
    const { index } = descriptor.applied;
    // Tombstones that were waiting for the source to flush now wait for the target.
    const inherited = this.#graves.map((grave) =>
      grave.heir === group ? { ...grave, heir, index } : grave,
    );
    this.#graves = [...inherited, { group, replica: source.replica, heir, index }];
    const news = { target: { ...descriptor }, source: group, leads };
    for (const listener of this.#listeners) listener(news);
  }

  /** Step 3. Tombstones the sources whose logs are no longer needed for replay. */
  onFlushed(groups: readonly { readonly group: GroupId; readonly index: LogIndex }[]): void {
    if (this.#graves.length === 0) return;
    const isSafe = ({ heir, index }: Grave): boolean =>
      groups.some((one) => one.group === heir && one.index >= index);
    const safe = this.#graves.filter(isSafe);
    if (safe.length === 0) return;
    this.#graves = this.#graves.filter((grave) => !isSafe(grave));
    const records = safe.map(({ group, replica }) => {
      return { kind: 'tombstone', group, replica } as const;
    });
    this.#host.write(records, true, () => undefined);
  }

  onTick(): void {
    const now = this.#parts.clock.monotonic();
    if (now < this.#lookDue) return;
    this.#lookDue = (now + LOOK_EVERY_MS) as MonoMs;
    for (const [group, waiting] of this.#waiting) this.#help(group, waiting, now);
    for (const { group, self } of [...this.#host.replicas.values()]) {
      const merged = this.#host.wishes.merged(group);
      if (merged === null) continue;
      // A replica that was removed before the merge, and missed its removal, can go immediately.
      if (merged.replicas.includes(self) && !this.#isOver(merged)) continue;
      this.#host.life.remove(group, self, `shard ${group} was merged into shard ${merged.into}`);
    }
  }

  #help(group: GroupId, { order, since }: Waiting, now: MonoMs): void {
    const target = this.#host.replicas.get(group);
    if (target === undefined || target.silent) {
      this.#waiting.delete(group);
      return;
    }
    // A snapshot moved the target past the merge, and no later entry has triggered `mustWait`.
    if (!canCommitMerge(target.descriptor, order)) {
      this.#goOn(group);
      return;
    }
    this.#host.wake(group);
    this.#host.replicas.get(order.source)?.learnCommit(order.frozenAt);
    if (now - since < PATIENCE_MS) return;
    // Let a node with an up-to-date source replica lead instead.
    target.core.setMayLead(false);
    const leader = this.#host.leaders.of(group);
    const isThere = this.#host.wishes.merged(order.source) !== null;
    if (!isThere || leader === null || leader === this.#host.node) return;
    this.#parts.peers.requestSnapshot(leader, group, target.self);
  }

  /**
   * A node that was down during a merge is left with an orphaned source replica. The local target
   * may need it until the target passes the merge through a snapshot or is removed from this node.
   */
  #isOver({ into, attempt }: Merged): boolean {
    const target = this.#host.replicas.get(into);
    if (target === undefined) return this.#host.life.isBuried(into);
    return target.machine !== null && isPast(target.descriptor.pact, attempt);
  }
}
