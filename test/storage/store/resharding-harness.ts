/**
 * A harness for shards that split and merge, each with its own log. After a crash it replays
 * unflushed entries in a valid order.
 */

import type { EpochMs } from '../../../src/common/time.js';
import { encodeEntry } from '../../../src/kv/entry/codec.js';
import type { EntryPayload } from '../../../src/kv/entry/types.js';
import { SESSION_LIMITS, type SessionLimits } from '../../../src/kv/sessions/sessions.js';
import {
  type AppliedEntry,
  createStateMachine,
  type StateMachine,
} from '../../../src/kv/state-machine.js';
import { type GroupId, groupId, type LogIndex, type Term } from '../../../src/shard/ids.js';
import {
  canCommitMerge,
  createCommitMergeRequest,
  createPrepareMergeRequest,
  type MergeStepRequest,
} from '../../../src/shard/merge.js';
import { createSplitRequest } from '../../../src/shard/split.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import { SESSIONS } from '../../kv/arbitraries.js';
import { evaluateStep, type WriteStep } from '../../kv/driver.js';
import { descriptorAt, killable, openState } from './helpers.js';

export const FEW_SESSIONS = { maxRecords: 9, maxBytes: 1_500, maxSessions: 3 };
const INITIAL_INDEX = 10;
/** Kept small because the tests reopen nodes often. */
export const CACHE_BYTES = 64 * 1024;

export type Logs = Map<GroupId, EntryPayload[]>;

/** Leaves out dead records and sessions, which each replica drops at its own pace. */
function liveSession({ sessions, clusterTime }: StateMachine, name: string): unknown {
  const session = sessions.get(name);
  if (session === undefined) return null;
  const isLive = (firstAttemptAt: EpochMs) =>
    !sessions.isOutsideWindow(
      { session: name, sequence: 0, ackWatermark: 0, firstAttemptAt },
      clusterTime,
    );
  const records = new Map<string, unknown>();
  for (const [sequence, first] of [...session.stored, ...session.unsaved]) {
    for (let record: typeof first | null = first; record !== null; record = record.next) {
      const { bucket, firstAttemptAt, reply } = record;
      if (isLive(firstAttemptAt)) records.set(`${sequence} ${bucket}`, { firstAttemptAt, reply });
    }
  }
  const { watermark, watermarkTime } = session;
  return records.size > 0 || isLive(watermarkTime) ? { watermark, records } : null;
}

/** What all replicas must agree on after applying the same entries. */
export const replicatedState = (machine: StateMachine): unknown => ({
  digest: machine.state.digest(),
  descriptor: { ...machine.state.descriptor, spans: null },
  sessions: SESSIONS.map((name) => liveSession(machine, name)),
  expiring: machine.state.expiringKeyCount(0),
});

/** Delays each write by the given number of event-loop iterations. */
function lagging(store: OrderedStore, turns: () => number): OrderedStore {
  const write = async (batch: ReturnType<OrderedStore['batch']>): Promise<void> => {
    for (let left = turns(); left > 0; left--) await new Promise((next) => setImmediate(next));
    await batch.write();
  };
  const createBatch = (): ReturnType<OrderedStore['batch']> => {
    const batch = store.batch();
    return {
      put: (key, value) => batch.put(key, value),
      del: (key) => batch.del(key),
      get length() {
        return batch.length;
      },
      write: () => write(batch),
      abandon: () => batch.abandon(),
    };
  };
  return { ...store, batch: createBatch };
}

/** One node's shards. Tests compare a node under faults with one that never flushes or restarts. */
export class ReshardedNode {
  readonly machines = new Map<GroupId, StateMachine>();
  readonly logs: Logs;
  readonly limits: SessionLimits;
  node: Awaited<ReturnType<typeof openState>>['state'];
  /** Event-loop iterations that each store write takes. */
  lag = 0;
  private readonly store: OrderedStore;
  private instance: ReturnType<typeof killable>;

  private constructor(
    logs: Logs,
    limits: SessionLimits,
    store: OrderedStore,
    instance: ReturnType<typeof killable>,
    node: ReshardedNode['node'],
  ) {
    this.logs = logs;
    this.limits = limits;
    this.store = store;
    this.instance = instance;
    this.node = node;
  }

  /** @param borders - The first bucket of every shard except the first. */
  static async open(
    logs: Logs,
    borders: readonly number[],
    limits: SessionLimits,
  ): Promise<ReshardedNode> {
    let instance: ReshardedNode | null = null;
    const disk = await openMemoryStore();
    const store = lagging(disk, () => instance?.lag ?? 0);
    const crashable = killable(store);
    const { state } = await openState({ store: crashable.store, keyCacheBytes: CACHE_BYTES });
    for (const [i, first] of [0, ...borders].entries()) {
      const range = { first, last: (borders[i] ?? 256) - 1 };
      state.create(descriptorAt(state.allocatePrefix(), { shard: groupId(i + 1), range }));
    }
    await state.flush();
    instance = new ReshardedNode(logs, limits, store, crashable, state);
    await instance.openMachines();
    return instance;
  }

  machine(group: GroupId): StateMachine {
    const machine = this.machines.get(group);
    if (machine === undefined) throw new Error(`no shard ${group}`);
    return machine;
  }

  /** In the order of their buckets. */
  get groups(): GroupId[] {
    const firstOf = (group: GroupId) => this.machine(group).state.descriptor.range.first;
    return [...this.machines.keys()].sort((a, b) => firstOf(a) - firstOf(b));
  }

  /** Applies the next entry of a shard's log. */
  async next(group: GroupId): Promise<AppliedEntry> {
    const machine = this.machine(group);
    const { index } = machine.state.descriptor.applied;
    const payload = this.logs.get(group)?.[index - INITIAL_INDEX] as EntryPayload;
    if (payload.kind === 'split') this.node.expectSplitChild(payload.request.child);
    const entry = {
      index: (index + 1) as LogIndex,
      term: 5 as Term,
      kind: 'normal' as const,
      bytes: encodeEntry(payload),
    };
    await machine.prefetch(entry);
    const applied = machine.apply(entry);
    if (applied.merge !== undefined) this.machines.delete(applied.merge.request.source);
    const { split } = applied;
    if (split?.stateMachine)
      this.machines.set(split.child.shard, split.stateMachine as StateMachine);
    return applied;
  }

  /** Crashes and restarts the node. */
  async restart(): Promise<void> {
    await this.instance.kill();
    this.instance = killable(this.store);
    this.node = (await openState({ store: this.instance.store, keyCacheBytes: CACHE_BYTES })).state;
    if (this.node.damage !== null) throw new Error(this.node.damage);
    this.machines.clear();
    await this.openMachines();
    while (await this.replaySome());
  }

  summary(): unknown {
    return this.groups.map((group) => replicatedState(this.machine(group)));
  }

  private async openMachines(): Promise<void> {
    for (const group of this.node.descriptors.keys()) {
      if (this.machines.has(group)) continue;
      const machine = await createStateMachine({
        state: this.node.shard(group),
        sessions: this.limits,
        mergeSource: (other) => this.machines.get(other),
      });
      this.machines.set(group, machine);
    }
  }

  /** Applies every entry that is ready. Returns false if there was none. */
  private async replaySome(): Promise<boolean> {
    let progressed = false;
    for (const group of [...this.machines.keys()]) {
      while (this.mayApplyNext(group)) {
        await this.next(group);
        progressed = true;
      }
    }
    return progressed;
  }

  private mayApplyNext(group: GroupId): boolean {
    const descriptor = this.machines.get(group)?.state.descriptor;
    if (descriptor === undefined) return false;
    const next = this.logs.get(group)?.[descriptor.applied.index - INITIAL_INDEX];
    if (next?.kind !== 'commitMerge' || !canCommitMerge(descriptor, next.request))
      return next !== undefined;
    // The split that creates the source may not have been replayed yet.
    const mergeState = this.machines.get(next.request.source)?.state.descriptor.mergeState;
    return mergeState?.kind === 'frozen' && mergeState.attempt === next.request.attempt;
  }
}

/** Appends log entries and immediately applies them on all nodes. */
export class Resharding {
  readonly logs: Logs = new Map();
  private readonly nodes: ReshardedNode[] = [];
  private attempts = 0;
  private shards = 100;

  async open(borders: readonly number[], limits = SESSION_LIMITS): Promise<ReshardedNode> {
    const node = await ReshardedNode.open(this.logs, borders, limits);
    this.nodes.push(node);
    return node;
  }

  private get first(): ReshardedNode {
    return this.nodes[0] as ReshardedNode;
  }

  /** Maps an arbitrary number to a shard. */
  pick(number: number): GroupId {
    const { groups } = this.first;
    return groups[number % groups.length] as GroupId;
  }

  async append(group: GroupId, payload: EntryPayload): Promise<AppliedEntry[]> {
    const log = this.logs.get(group) ?? [];
    this.logs.set(group, log);
    log.push(payload);
    const applied: AppliedEntry[] = [];
    for (const node of this.nodes) applied.push(await node.next(group));
    return applied;
  }

  /** Evaluates writes on every node and appends the first node's entry. Returns all outcomes. */
  async write(group: GroupId, step: WriteStep): Promise<string[][]> {
    const results = await Promise.all(
      this.nodes.map((node) => evaluateStep(node.machine(group), step)),
    );
    await this.append(group, results[0]!.payload);
    return results.map(({ outcomes }) => outcomes);
  }

  async split(group: GroupId, at: number): Promise<boolean> {
    const { descriptor } = this.first.machine(group).state;
    const request = createSplitRequest(descriptor, at, groupId(this.shards + 1));
    if (request === null) return false;
    this.shards++;
    await this.append(group, { kind: 'split', timestamp: 0 as never, request });
    return true;
  }

  async prepareMerge(target: GroupId, source: GroupId): Promise<void> {
    const attempt = ++this.attempts;
    const appendStep = async (group: GroupId, step: 'hold' | 'freeze', partner: GroupId) => {
      const { descriptor } = this.first.machine(group).state;
      const request = createPrepareMergeRequest(descriptor, {
        step,
        attempt,
        partner,
      }) as MergeStepRequest;
      await this.append(group, { kind: 'mergeStep', timestamp: 0 as never, request });
    };
    await appendStep(target, 'hold', source);
    await appendStep(source, 'freeze', target);
  }

  /** Requires `prepareMerge` to have frozen the source. */
  async commitMerge(target: GroupId, source: GroupId): Promise<AppliedEntry[]> {
    const [held, frozen] = [target, source].map((group) => this.first.machine(group).state);
    if (held === undefined || frozen === undefined) throw new Error('two shards');
    const request = createCommitMergeRequest({ ...frozen.descriptor, id: source });
    if (!canCommitMerge(held.descriptor, request)) throw new Error('the merge cannot be committed');
    return this.append(target, { kind: 'commitMerge', timestamp: 0 as never, request });
  }
}
