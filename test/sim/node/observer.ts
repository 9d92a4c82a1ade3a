/**
 * Wraps each node's Raft cores, WAL and state machines, and forwards their events to the watchers
 * without changing behavior.
 */

import type { WatchSource } from '../../../src/api/watch.js';
import type { BlockingService } from '../../../src/cluster/blocking/blocking-service.js';
import type { LongCommands } from '../../../src/cluster/txn/long/long-commands.js';
import type { KeyWrite, WriteBatch } from '../../../src/kv/entry/types.js';
import type { AppliedEntry, CommittedEntry, StateMachine } from '../../../src/kv/state-machine.js';
import type { NodeObserver } from '../../../src/node/environment.js';
import type { RunningNode } from '../../../src/node/types.js';
import type { TraceEvent } from '../../../src/raft/types.js';
import type { RaftStore } from '../../../src/raftstore/raft-store.js';
import type { RespServerOptions } from '../../../src/redis/types.js';
import type { GrpcServerOptions } from '../../../src/server/grpc/types.js';
import { type GroupId, type NodeId, replicaId } from '../../../src/shard/ids.js';
import type { NodeState } from '../../../src/storage/store/node-state.js';
import type { Log, LogRecord, RestoredLog } from '../../../src/storage/wal/log.js';
import type { Coverage } from '../coverage.js';
import type { SimTransport } from '../network/transport.js';
import type { Process } from '../world/process.js';
import type { Timeline } from '../world/timeline.js';
import { type GcStep, hasFlushedRecords } from './gc-tracker.js';

/** Observable node events. Each invariant implements the hooks it needs. */
export interface Watcher {
  onStart?(node: NodeId): void;
  onDeath?(node: NodeId): void;
  /** The WAL was recovered at startup. */
  onRestored?(node: NodeId, log: Log): void;
  onTrace?(node: NodeId, group: GroupId, event: TraceEvent): void;
  onWrite?(node: NodeId, records: readonly LogRecord[]): void;
  /** The WAL reported these records as durable. */
  onDurable?(node: NodeId, records: readonly LogRecord[]): void;
  onApplied?(node: NodeId, group: GroupId, applied: Applied): void;
  /** The group's state is flushed to the store up to `index`. */
  onReleased?(node: NodeId, group: GroupId, index: number): void;
  /** A damaged store was set aside. `compacted` has the index at which each group's log starts. */
  onSetAside?(node: NodeId, compacted: ReadonlyMap<GroupId, number>): void;
  /** A WAL segment was created. */
  onSegment?(node: NodeId): void;
  onOpened?(node: NodeId, group: GroupId, machine: StateMachine): void;
  /** Collection GC made progress. */
  onGc?(node: NodeId, step: GcStep): void;
  onLog?(node: NodeId, text: string, fields: Readonly<Record<string, unknown>>): void;
}

export interface Applied {
  readonly entry: CommittedEntry;
  readonly result: AppliedEntry;
  readonly machine: StateMachine;
  readonly raftStore: RaftStore | null;
}

export interface ObserverDeps {
  readonly timeline: Timeline;
  readonly coverage: Coverage;
  readonly watchers: readonly Watcher[];
  /** Called when a process has created its `RaftStore`, before any replica is opened. */
  readonly onRaftStore: (node: NodeId, raftStore: RaftStore) => void;
  /** Runs a check without letting a violation unwind the node's stack. */
  readonly guard: (check: () => void) => void;
}

export class Observer {
  readonly #deps: ObserverDeps;
  /** Watchers indexed by the hook they implement. */
  readonly #watchers = new Map<keyof Watcher, readonly Watcher[]>();

  constructor(deps: ObserverDeps) {
    this.#deps = deps;
  }

  /** For a node whose own state breaks the invariants by design. */
  withoutWatchers(): Observer {
    return new Observer({ ...this.#deps, watchers: [] });
  }

  onStart(node: NodeId): void {
    this.#notify('onStart', (watcher) => watcher.onStart?.(node));
  }

  onDeath(node: NodeId): void {
    this.#notify('onDeath', (watcher) => watcher.onDeath?.(node));
  }

  /** Reported to watchers as the removal of every replica on the node. */
  onDiskLost(node: NodeId, groups: readonly GroupId[]): void {
    const replica = replicaId(1);
    const records = groups.map((group) => ({ kind: 'tombstone', group, replica }) as const);
    this.#notify('onWrite', (watcher) => watcher.onWrite?.(node, records));
  }

  onSetAside(node: NodeId, compacted: ReadonlyMap<GroupId, number>): void {
    this.#notify('onSetAside', (watcher) => watcher.onSetAside?.(node, compacted));
  }

  onSegment(node: NodeId): void {
    this.#notify('onSegment', (watcher) => watcher.onSegment?.(node));
  }

  onGc(node: NodeId, step: GcStep): void {
    this.#notify('onGc', (watcher) => watcher.onGc?.(node, step));
  }

  onLog(node: NodeId, text: string, fields: Readonly<Record<string, unknown>>): void {
    this.#notify('onLog', (watcher) => watcher.onLog?.(node, text, fields));
    this.#deps.coverage.hit(`logged: ${text.split(/[:,]/)[0]}`);
    if (text === 'disk space level changed')
      this.#deps.coverage.hit(`disk space: ${String(fields.level)}`);
    if (String(fields.reason).includes('of a tree in bucket'))
      this.#deps.coverage.hit('tree: damaged page detected');
    if (text === 'balancing') this.#deps.coverage.hit(`balancer: ${String(fields.do)}`);
  }

  instrument(node: NodeId, running: Running): NodeObserver {
    const { process } = running;
    return {
      trace: (group, event) => {
        if (process.alive) this.#onTrace(node, group, event);
      },
      raftStore: (raftStore) => {
        running.raftStore = raftStore;
        this.#deps.onRaftStore(node, raftStore);
      },
      watch: (source) => {
        running.watch = source;
      },
      blocking: (service) => {
        running.blocking = service;
      },
      longCommands: (commands) => {
        running.longCommands = commands;
      },
      store: (store) => {
        running.store = store;
      },
      log: (log) => this.#wrapWal(node, running, log),
      machine: (group, machine) => this.#wrapStateMachine(node, group, machine, running),
    };
  }

  #onTrace(node: NodeId, group: GroupId, event: TraceEvent): void {
    const { coverage, timeline } = this.#deps;
    coverage.hitKind(...coverageKey(event));
    if (event.kind === 'role' && event.role === 'leader') {
      timeline.log(`node ${node} leads group ${group} in term ${event.term}`);
    }
    this.#notify('onTrace', (watcher) => watcher.onTrace?.(node, group, event));
  }

  #wrapWal(node: NodeId, running: Running, log: Log): Log {
    const { coverage } = this.#deps;
    const { groups, tornTail } = log.restored;
    if (tornTail !== null) coverage.hit('recovery: torn tail truncated');
    for (const { snapshot } of groups.values()) {
      if (snapshot !== null) coverage.hit('recovery: snapshot installation resumed');
    }
    running.restored = log.restored;
    running.log = log;
    this.#notify('onRestored', (watcher) => watcher.onRestored?.(node, log));
    const released = (group: GroupId, index: number): void =>
      this.#notify('onReleased', (watcher) => watcher.onReleased?.(node, group, index));
    return interceptWal(log, released, (records, sync, onDurable) => {
      if (!running.process.alive) return;
      this.#notify('onWrite', (watcher) => watcher.onWrite?.(node, records));
      log.write(records, sync, () => {
        this.#notify('onDurable', (watcher) => watcher.onDurable?.(node, records));
        onDurable();
      });
    });
  }

  #wrapStateMachine(
    node: NodeId,
    group: GroupId,
    machine: StateMachine,
    running: Running,
  ): StateMachine {
    this.#notify('onOpened', (watcher) => watcher.onOpened?.(node, group, machine));
    const { coverage } = this.#deps;
    if (hasFlushedRecords(machine.state)) coverage.hit('gc: flushed records found at startup');
    if (hasSharedIntent(machine)) coverage.hitKind('shared intent', 'loaded from the store');
    const logEnd = running.restored?.groups.get(group)?.last.index ?? 0;
    if (machine.state.descriptor.applied.index < logEnd) {
      coverage.hit('recovery: log replayed');
    }
    const apply = machine.apply.bind(machine);
    machine.apply = (entry) => {
      const result = apply(entry);
      if (running.process.alive) {
        if (result.payload !== null) coverage.hitKind('entry', result.payload.kind);
        if (result.split !== undefined) coverage.hit('applied: split');
        if (result.merge !== undefined) coverage.hit('applied: merge');
        if (result.payload?.kind === 'writes') countBatches(coverage, result.payload.batches);
        countSharedLocks(coverage, machine, result);
        const applied = { entry, result, machine, raftStore: running.raftStore };
        this.#notify('onApplied', (watcher) => watcher.onApplied?.(node, group, applied));
      }
      return result;
    };
    return machine;
  }

  /** Notifies watchers in order, stopping at the first violation. */
  #notify(event: keyof Watcher, invoke: (watcher: Watcher) => void): void {
    const watchers = this.#subscribers(event);
    this.#deps.guard(() => {
      for (const watcher of watchers) invoke(watcher);
    });
  }

  #subscribers(event: keyof Watcher): readonly Watcher[] {
    let watchers = this.#watchers.get(event);
    if (watchers === undefined) {
      watchers = this.#deps.watchers.filter((watcher) => watcher[event] !== undefined);
      this.#watchers.set(event, watchers);
    }
    return watchers;
  }
}

const hasSharedIntent = ({ locks }: StateMachine): boolean =>
  locks.all().some(({ sharedKeys }) => sharedKeys.length > 0);

function countSharedLocks(coverage: Coverage, machine: StateMachine, entry: AppliedEntry): void {
  const { payload, split, merge } = entry;
  if ((split ?? merge) !== undefined && hasSharedIntent(machine))
    coverage.hitKind('shared intent', split ? 'split' : 'merged');
  if (payload?.kind !== 'writes') return;
  for (const change of payload.batches.flatMap(({ extra }) => extra?.changes ?? [])) {
    if (change.kind !== 'intent' || change.intent.sharedKeys.length === 0) continue;
    const { id, keys, sharedKeys } = change.intent;
    coverage.hitKind('shared intent', keys.length > 0 ? 'with exclusive keys' : 'only reads');
    if (sharedKeys.some((key) => machine.locks.findShared(key, id)))
      coverage.hitKind('shared intent', 'overlaps another');
  }
}

function countBatches(coverage: Coverage, batches: readonly WriteBatch[]): void {
  if (batches.length === 0) coverage.hitKind('batch', 'none, for a duplicate or late request');
  for (const { requestId, writes, clears, extra } of batches) {
    for (const write of writes) countTreeWrite(coverage, write);
    if (extra !== undefined)
      coverage.hitKind('batch', requestId === null ? 'transaction step' : 'cross-shard commit');
    else if (requestId === null) {
      for (const { tree } of writes)
        coverage.hitKind('batch', tree ? 'expired elements' : 'expired key');
    } else if (writes.length + clears.length === 0) coverage.hitKind('batch', 'reply only');
  }
}

function countTreeWrite(coverage: Coverage, { tree, treeMoved }: KeyWrite): void {
  if (treeMoved) coverage.hitKind('tree', 'moved to another key');
  if (tree === null) return;
  if (tree.stringLength !== null) coverage.hitKind('tree', 'chunked string');
  // Only the leader's copy of a write has the resulting pages.
  if (tree.result === undefined) return;
  const { pages, firstNewPageId, unlinked } = tree.result.change;
  if (unlinked.length > 0) coverage.hitKind('tree', 'subtree unlinked');
  for (const [id, page] of pages) {
    if (page === null) coverage.hitKind('tree', 'page freed');
    else if (page.kind === 'value') coverage.hitKind('tree', 'out-of-line value');
    else if (id >= firstNewPageId)
      coverage.hitKind('tree', page.kind === 'leaf' ? 'leaf split' : 'inner page split');
  }
}

/** Delegates explicitly, because private fields rule out using the WAL as a prototype. */
function interceptWal(
  log: Log,
  released: (group: GroupId, index: number) => void,
  write: Log['write'],
): Log {
  return {
    get restored() {
      return log.restored;
    },
    get busy() {
      return log.busy;
    },
    get lastFrame() {
      return log.lastFrame;
    },
    get syncedFrame() {
      return log.syncedFrame;
    },
    write,
    setFrameListener: (run) => log.setFrameListener(run),
    frameAgeMs: () => log.frameAgeMs(),
    probe: () => log.probe(),
    entries: (group, from, to, bytes) => log.entries(group, from, to, bytes),
    cachedEntries: (group, from, to, bytes) => log.cachedEntries?.(group, from, to, bytes) ?? null,
    release(group, index) {
      log.release(group, index);
      released(group, index);
    },
    setDiskLow: (low) => log.setDiskLow(low),
    hold: (group, index) => log.hold?.(group, index),
    groupState: (group) => log.groupState(group),
    lastCompacted: (group) => log.lastCompacted?.(group) ?? null,
    stats: () => log.stats(),
    close: () => log.close(),
  };
}

/** Maps a Raft trace event to its coverage counter. */
function coverageKey(event: TraceEvent): readonly [category: string, kind: string] {
  switch (event.kind) {
    case 'role':
      return ['role', event.role];
    case 'vote':
      return [event.isPreVote ? 'pre-vote' : 'vote', event.granted ? 'granted' : 'refused'];
    case 'snapshot':
      return ['raft snapshot', event.step];
    case 'transfer':
      return ['transfer', event.step];
    case 'config':
      return ['members', event.members.outgoing.length > 0 ? 'joint' : 'simple'];
    case 'quiesce':
      return ['quiesce', event.quiesced ? 'begins' : 'ends'];
    default:
      return ['raft', event.kind];
  }
}

/** A node's current process and its components. */
export interface Running {
  readonly process: Process;
  transport: SimTransport | null;
  raftStore: RaftStore | null;
  /** WAL contents at startup. */
  restored: RestoredLog | null;
  grpc: GrpcServerOptions | null;
  log?: Log;
  resp?: RespServerOptions;
  watch?: WatchSource;
  blocking?: BlockingService;
  longCommands?: LongCommands;
  store?: NodeState;
  node: RunningNode | null;
}
