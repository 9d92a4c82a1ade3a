/**
 * Wraps each node's Raft cores, WAL and state machines, and forwards their events to the watchers
 * without changing behavior.
 */
import { type GroupId, type NodeId, replicaId } from '../../../src/common/ids.js';
import type { AppliedEntry, CommittedEntry, StateMachine } from '../../../src/kv/types.js';
import type { TraceEvent } from '../../../src/raft/types.js';
import type { RaftStore } from '../../../src/raftstore/raft-store.js';
import type { NodeObserver } from '../../../src/server/node/environment.js';
import type { Log, LogRecord } from '../../../src/storage/wal/log.js';
import type { Coverage } from '../coverage.js';
import type { Timeline } from '../world/timeline.js';
import { type CleanUpStep, hasWiped } from './clean-up.js';
import type { Running } from './sim-node.js';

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
  onApplied?(node: NodeId, group: GroupId, seen: Applied): void;
  /** The group's state is flushed to the store up to `index`. */
  onReleased?(node: NodeId, group: GroupId, index: number): void;
  /** A WAL segment was created. */
  onSegment?(node: NodeId): void;
  onOpened?(node: NodeId, group: GroupId, machine: StateMachine): void;
  /** Collection GC made progress. */
  onCleanUp?(node: NodeId, step: CleanUpStep): void;
}

export interface Applied {
  readonly entry: CommittedEntry;
  readonly result: AppliedEntry;
  readonly machine: StateMachine;
  readonly host: RaftStore | null;
}

export interface ObserverParts {
  readonly timeline: Timeline;
  readonly coverage: Coverage;
  readonly watchers: readonly Watcher[];
  /** Called when a process has created its `RaftStore`, before any replica is opened. */
  readonly onHost: (host: RaftStore) => void;
  /** Runs a check without letting a violation unwind the node's stack. */
  readonly guard: (check: () => void) => void;
}

export class Observer {
  readonly #parts: ObserverParts;
  /** Watchers indexed by the hook they implement. */
  readonly #watchers = new Map<keyof Watcher, readonly Watcher[]>();

  constructor(parts: ObserverParts) {
    this.#parts = parts;
  }

  onStart(node: NodeId): void {
    this.#tell('onStart', (watcher) => watcher.onStart?.(node));
  }

  onDeath(node: NodeId): void {
    this.#tell('onDeath', (watcher) => watcher.onDeath?.(node));
  }

  /** Reported to watchers as the removal of every replica on the node. */
  onDiskLost(node: NodeId, groups: readonly GroupId[]): void {
    const replica = replicaId(1);
    const records = groups.map((group) => ({ kind: 'tombstone', group, replica }) as const);
    this.#tell('onWrite', (watcher) => watcher.onWrite?.(node, records));
  }

  onSegment(node: NodeId): void {
    this.#tell('onSegment', (watcher) => watcher.onSegment?.(node));
  }

  onCleanUp(node: NodeId, step: CleanUpStep): void {
    this.#tell('onCleanUp', (watcher) => watcher.onCleanUp?.(node, step));
  }

  onLog(_node: NodeId, text: string, fields: Readonly<Record<string, unknown>>): void {
    this.#parts.coverage.hit(`logged: ${text.split(/[:,]/)[0]}`);
    if (text === 'disk space') this.#parts.coverage.hit(`disk space: ${String(fields.level)}`);
    if (text === 'balancing') this.#parts.coverage.hit(`balancer: ${String(fields.do)}`);
  }

  witness(node: NodeId, running: Running): NodeObserver {
    const { process } = running;
    return {
      trace: (group, event) => {
        if (process.alive) this.#onTrace(node, group, event);
      },
      raftStore: (host) => {
        running.host = host;
        this.#parts.onHost(host);
      },
      log: (log) => this.#log(node, running, log),
      machine: (group, machine) => this.#machine(node, group, machine, running),
    };
  }

  #onTrace(node: NodeId, group: GroupId, event: TraceEvent): void {
    const { coverage, timeline } = this.#parts;
    coverage.hitKind(...rowOf(event));
    if (event.kind === 'role' && event.role === 'leader') {
      timeline.say(`node ${node} leads group ${group} in term ${event.term}`);
    }
    this.#tell('onTrace', (watcher) => watcher.onTrace?.(node, group, event));
  }

  #log(node: NodeId, running: Running, log: Log): Log {
    const { coverage } = this.#parts;
    const { groups, tornTail } = log.restored;
    if (tornTail !== null) coverage.hit('recovery: torn tail truncated');
    for (const { snapshot } of groups.values()) {
      if (snapshot !== null) coverage.hit('recovery: snapshot installation resumed');
    }
    running.restored = log.restored;
    this.#tell('onRestored', (watcher) => watcher.onRestored?.(node, log));
    const released = (group: GroupId, index: number): void =>
      this.#tell('onReleased', (watcher) => watcher.onReleased?.(node, group, index));
    return forwarding(log, released, (records, sync, onDurable) => {
      if (!running.process.alive) return;
      this.#tell('onWrite', (watcher) => watcher.onWrite?.(node, records));
      log.write(records, sync, () => {
        this.#tell('onDurable', (watcher) => watcher.onDurable?.(node, records));
        onDurable();
      });
    });
  }

  #machine(node: NodeId, group: GroupId, machine: StateMachine, running: Running): StateMachine {
    this.#tell('onOpened', (watcher) => watcher.onOpened?.(node, group, machine));
    const { coverage } = this.#parts;
    if (hasWiped(machine.state)) coverage.hit('gc: flushed records found at startup');
    const logEnd = running.restored?.groups.get(group)?.entries.at(-1)?.index ?? 0;
    if (machine.state.descriptor.applied.index < logEnd) {
      coverage.hit('recovery: log replayed');
    }
    return {
      state: machine.state,
      sessions: machine.sessions,
      get clusterTime() {
        return machine.clusterTime;
      },
      prefetch: (entry) => machine.prefetch(entry),
      apply: (entry) => {
        const result = machine.apply(entry);
        if (running.process.alive) {
          for (const { kind } of result.outcomes) coverage.hitKind('machine', kind);
          if (result.payload !== null) coverage.hitKind('entry', result.payload.kind);
          const seen = { entry, result, machine, host: running.host };
          this.#tell('onApplied', (watcher) => watcher.onApplied?.(node, group, seen));
        }
        return result;
      },
      read: (command, now, settled) => machine.read(command, now, settled),
      nextExpiryEntry: (now, count) => machine.nextExpiryEntry(now, count),
    };
  }

  /** Notifies watchers in order, stopping at the first violation. */
  #tell(event: keyof Watcher, what: (watcher: Watcher) => void): void {
    const watchers = this.#watching(event);
    this.#parts.guard(() => {
      for (const watcher of watchers) what(watcher);
    });
  }

  #watching(event: keyof Watcher): readonly Watcher[] {
    let watchers = this.#watchers.get(event);
    if (watchers === undefined) {
      watchers = this.#parts.watchers.filter((watcher) => watcher[event] !== undefined);
      this.#watchers.set(event, watchers);
    }
    return watchers;
  }
}

/** Delegates explicitly, because private fields rule out using the WAL as a prototype. */
function forwarding(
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
    write,
    setFrameListener: (run) => log.setFrameListener(run),
    frameAgeMs: () => log.frameAgeMs(),
    entries: (group, from, to, bytes) => log.entries(group, from, to, bytes),
    cachedEntries: (group, from, to, bytes) => log.cachedEntries?.(group, from, to, bytes) ?? null,
    release(group, index, term) {
      log.release(group, index, term);
      released(group, index);
    },
    setDiskLow: (low) => log.setDiskLow(low),
    hold: (group, index) => log.hold?.(group, index),
    groupState: (group) => log.groupState(group),
    floor: (group) => log.floor?.(group) ?? null,
    liveBytes: (group) => log.liveBytes(group),
    stats: () => log.stats(),
    close: () => log.close(),
  };
}

/** Maps a Raft trace event to its coverage counter. */
function rowOf(event: TraceEvent): readonly [category: string, kind: string] {
  switch (event.kind) {
    case 'role':
      return ['role', event.role];
    case 'vote':
      return [event.pre ? 'pre-vote' : 'vote', event.granted ? 'granted' : 'refused'];
    case 'snapshot':
      return ['raft snapshot', event.step];
    case 'transfer':
      return ['transfer', event.step];
    case 'config':
      return ['members', event.members.outgoing.length > 0 ? 'joint' : 'simple'];
    case 'rest':
      return ['quiesce', event.resting ? 'begins' : 'ends'];
    default:
      return ['raft', event.kind];
  }
}
