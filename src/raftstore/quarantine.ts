/**
 * Quarantines replicas with a corrupt record or a divergent digest until a snapshot from the leader
 * rebuilds them. Also requests snapshots for replicas that lack the disk space to append.
 *
 * A replica that cannot apply an intact entry is halted instead, since its peers run the same code.
 */

import { describeApplyFailure } from '../api/status.js';
import { RkvError } from '../common/errors.js';
import type { StateMachine } from '../kv/state-machine.js';
import type { Message } from '../raft/types.js';
import type { GroupId, LogIndex } from '../shard/ids.js';
import { isStoreCorruption } from '../storage/engine/ordered-store.js';
import { isReadFailure, keepsFailing } from '../storage/engine/read-errors.js';
import type { RaftStoreContext } from './context.js';
import type { Replica } from './replica/replica.js';

const REBUILD_INTERVAL_MS = 1_000;

export class Quarantine {
  readonly #context: RaftStoreContext;
  /** The corruption found in each group since its last snapshot install. */
  readonly #reasons = new Map<GroupId, string>();
  /** Groups whose appends were dropped for lack of disk space since the last snapshot request. */
  readonly #droppedAppends = new Set<GroupId>();
  #nextRebuildAt = 0;

  constructor(context: RaftStoreContext) {
    this.#context = context;
  }

  onTick(): void {
    const now = this.#context.clock.monotonic();
    if (now < this.#nextRebuildAt || this.#context.isLogOnly) return;
    this.#nextRebuildAt = now + REBUILD_INTERVAL_MS;
    for (const [group, replica] of this.#context.replicas) {
      if (replica.quarantined && !replica.stopped && !replica.applyFailure)
        this.#requestSnapshot(group, replica);
    }
    this.#requestSmallerSnapshots();
  }

  /**
   * Opens the state machine on a received snapshot and throws `CORRUPT` if corruption is reported
   * meanwhile. Otherwise the report would be lost when the install lifts the quarantine.
   */
  async openVerified(group: GroupId, open: () => Promise<StateMachine>): Promise<StateMachine> {
    this.#reasons.delete(group);
    const stateMachine = await open();
    const reason = this.#reasons.get(group);
    if (reason !== undefined) throw new RkvError('CORRUPT', reason, { shard: group });
    return stateMachine;
  }

  add(group: GroupId, reason: string): void {
    this.#reasons.set(group, reason);
    const replica = this.#context.replicas.get(group);
    if (replica === undefined || replica.quarantined) return;
    this.#context.logError('replica quarantined', { group, replica: replica.self, reason });
    replica.quarantine();
  }

  /**
   * Stops a replica at an entry that it cannot apply. The store keeps its last flush and the WAL every
   * later entry, so the next start tries again. A halted replica accepts no snapshot, which could
   * replace the last good state with whatever the entry did to the sender.
   *
   * If a read failed in the middle of the entry, the node exits to replay it once that read succeeds.
   */
  halt(shard: GroupId, index: LogIndex, error: unknown): void {
    const { store, replicas, logError } = this.#context;
    const failure = { shard, index, reason: String(error) };
    const stack = error instanceof Error ? error.stack : undefined;
    if (!isReadFailure(error))
      logError(`replica halted: ${describeApplyFailure(failure)}`, { group: shard, index, stack });
    store.abandon(shard);
    for (const replica of replicas.values())
      if (replica.stateMachine?.state.detached) replica.halt(failure);
    if (isReadFailure(error)) void this.#exitWhenReadable(shard, error);
  }

  /** An earlier restart would fail at the same entry, while peers may need this node's vote and log. */
  async #exitWhenReadable(group: GroupId, error: Error): Promise<void> {
    const { clock, replicas, logError } = this.#context;
    const halted = [...replicas.values()].filter(({ applyFailure }) => applyFailure);
    const isStopped = () => halted.every(({ stopped }) => stopped);
    logError('a failed read interrupted an entry', { group, error: String(error) });
    let isFailing = true;
    while (isFailing) isFailing = await keepsFailing(clock, error, isStopped);
    if (!isStopped()) this.onReplicaFatal(group, error);
  }

  /** Does nothing unless another node is known to be the leader. */
  #requestSnapshot(group: GroupId, { self }: Replica): void {
    const leader = this.#context.leaders.get(group);
    if (leader === null || leader === this.#context.node) return;
    this.#context.peers.requestSnapshot(leader, { group, replica: self });
  }

  /** Returns false for appends while disk space is critical. Other messages are always admitted. */
  admitMessage(group: GroupId, kind: Message['kind']): boolean {
    if (kind !== 'append' || this.#context.health.acceptsAppends) return true;
    this.#droppedAppends.add(group);
    // The append may hold deletes, for which the ballast's space is meant.
    void this.#context.store.makeRoom();
    return false;
  }

  /**
   * Deletions that would free space arrive as appends, which are being dropped. A snapshot delivers
   * their effect instead. It is rejected at the first chunk unless it is much smaller than the
   * local data.
   */
  #requestSmallerSnapshots(): void {
    const groups = [...this.#droppedAppends];
    this.#droppedAppends.clear();
    for (const group of this.#context.health.acceptsAppends ? [] : groups) {
      const replica = this.#context.replicas.get(group);
      if (replica === undefined || replica.stopped || replica.quarantined) continue;
      const bytes = replica.stateMachine?.state.counts().bytes ?? 0;
      if (bytes > 0) this.#requestSnapshot(group, replica);
    }
  }

  /** Corruption quarantines the replica. Any other error is fatal to the node. */
  onReplicaFatal(group: GroupId, error: unknown): void {
    if ((error instanceof RkvError && error.code === 'CORRUPT') || isStoreCorruption(error)) {
      this.add(group, (error as Error).message);
      return;
    }
    // A read that reaches this point has interrupted a change, on which nothing may build.
    if (isReadFailure(error)) this.#context.replicas.get(group)?.stop();
    this.#context.logError('replica failed', { group, error: String(error) });
    this.#context.onFatal(error, group);
  }
}
