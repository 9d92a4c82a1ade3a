/**
 * Takeovers where they are applied, on every node that holds both shards. The target's replica
 * waits before the entry until the source's replica beside it stands at its freeze: that is
 * committed, whoever leads the source by now. In one run then the target has all its rows and the
 * source's replica ends. Its log stays until that is in the store, then comes its tombstone: a
 * crash before finds both again, and the target's log brings the takeover once more.
 *
 * It waits without end, and never gives itself up: after a power cut the source may still have to
 * come back from the log of the shard it was once split from, on all nodes alike. Only a snapshot
 * of a target that is past the takeover is better.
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
  /** The target is led here. */
  readonly leads: boolean;
}

/** For so long a source may take to catch up before others are asked for help. */
const PATIENCE_MS = 2_000;
const LOOK_EVERY_MS = 1_000;

interface Waiting {
  readonly order: CommitMergeRequest;
  readonly since: MonoMs;
}

interface Grave {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  /** Its rows are safe when this group is stored up to there. */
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

  /** Called as soon as the target has the source's buckets. */
  onMerge(listener: (merge: MergeNews) => void): void {
    this.#listeners.push(listener);
  }

  /** Whether this entry must wait for the source's replica here; the target is woken then. */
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

  /** A shard here was bound or let go: a target may wait for its freeze. */
  onPact(group: GroupId): void {
    for (const [target, { order }] of this.#waiting) {
      if (order.source === group) this.#host.wake(target);
    }
  }

  /** Runs right behind the entry: nothing of the source runs any more. */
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
    // What the source itself had taken over is safe when this is.
    const inherited = this.#graves.map((grave) =>
      grave.heir === group ? { ...grave, heir, index } : grave,
    );
    this.#graves = [...inherited, { group, replica: source.replica, heir, index }];
    const news = { target: { ...descriptor }, source: group, leads };
    for (const listener of this.#listeners) listener(news);
  }

  /** The store is durable up to here: logs that only a replay would have needed may go. */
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
      // Who had been removed before, and missed it, is needed by nobody.
      if (merged.replicas.includes(self) && !this.#isOver(merged)) continue;
      this.#host.life.remove(group, self, `shard ${group} is part of shard ${merged.into}`);
    }
  }

  #help(group: GroupId, { order, since }: Waiting, now: MonoMs): void {
    const target = this.#host.replicas.get(group);
    if (target === undefined || target.silent) {
      this.#waiting.delete(group);
      return;
    }
    // A snapshot has brought it past the takeover, and no entry came after it that would tell.
    if (!canCommitMerge(target.descriptor, order)) {
      this.#goOn(group);
      return;
    }
    this.#host.wake(group);
    this.#host.replicas.get(order.source)?.learnCommit(order.frozenAt);
    if (now - since < PATIENCE_MS) return;
    // Where the source is whole, the shard can go on.
    target.core.setMayLead(false);
    const leader = this.#host.leaders.of(group);
    const isThere = this.#host.wishes.merged(order.source) !== null;
    if (!isThere || leader === null || leader === this.#host.node) return;
    this.#parts.peers.requestSnapshot(leader, group, target.self);
  }

  /**
   * Who slept through a merge has a replica of the source that nobody else knows. It may go when
   * the target's here is past the takeover, by a snapshot, or has left this node for good: until
   * then it may be what the target needs.
   */
  #isOver({ into, attempt }: Merged): boolean {
    const target = this.#host.replicas.get(into);
    if (target === undefined) return this.#host.life.isBuried(into);
    return target.machine !== null && isPast(target.descriptor.pact, attempt);
  }
}
