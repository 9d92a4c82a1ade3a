/**
 * Proposes the splits that the cluster metadata asks for, and applies them on every node:
 *
 * 1. Initialize the child's log, durably, before any child state reaches the store. If a message or
 *   a restart has already created the child replica, stop it but keep its log.
 * 2. Apply the entry. Both descriptors are flushed in one batch.
 * 3. Open the child replica. It campaigns if this node leads the parent.
 *
 * A crash before the flush leaves a child log without data. The parent then replays the split;
 * until it does, the child votes using its log alone (`ReplicaFactory.fromWal`).
 */
import type { GroupId, MonoMs, NodeId } from '../common/ids.js';
import type { Descriptor } from '../common/shard/descriptor.js';
import { createSplitRequest, planSplit } from '../common/shard/split.js';
import type { AppliedSplit, CommittedEntry, StateMachine } from '../kv/types.js';
import { decodeEntry } from '../rpc/codec/entry/codec.js';
import type { PeerMessage } from '../rpc/transport/transport.js';
import type { LogRecord } from '../storage/wal/log.js';
import type { Host } from './host.js';
import type { Replica } from './replica/replica.js';
import type { ReplicaFactory } from './replica-factory.js';
import type { HostParts } from './types.js';

/** Per pending child. Enough for the few milliseconds it takes to open. */
const MAX_KEPT = 64;

/** A split child between steps 1 and 3. */
interface Birth {
  /** Messages to deliver once the child is open. */
  readonly kept: { readonly from: NodeId; readonly message: PeerMessage }[];
  /** Whether step 3 has started. */
  opens: boolean;
}

export interface SplitNews {
  readonly parent: Descriptor;
  readonly child: Descriptor;
  /** Whether this node leads the parent. */
  readonly leads: boolean;
}

export class Splits {
  readonly #host: Host;
  readonly #parts: HostParts;
  readonly #factory: ReplicaFactory;
  readonly #listeners: ((split: SplitNews) => void)[] = [];
  /**
   * Messages for these groups, typically vote requests, are buffered and must not create replicas.
   */
  readonly #births = new Map<GroupId, Birth>();
  /** When to retry each group's outstanding split proposal. */
  readonly #proposed = new Map<GroupId, MonoMs>();

  constructor(host: Host, parts: HostParts, factory: ReplicaFactory) {
    this.#host = host;
    this.#parts = parts;
    this.#factory = factory;
  }

  /** Subscribes to splits applied on this node. */
  onSplit(listener: (split: SplitNews) => void): void {
    this.#listeners.push(listener);
  }

  /** Buffers the message and returns true if it is for a child that is not open yet. */
  keepsFor(from: NodeId, message: PeerMessage): boolean {
    const kept = this.#births.get(message.group)?.kept;
    if (kept === undefined) return false;
    // Dropping the excess is safe because Raft retransmits.
    if (kept.length < MAX_KEPT) kept.push({ from, message });
    return true;
  }

  #born(group: GroupId, replica: Replica): void {
    const kept = this.#births.get(group)?.kept ?? [];
    this.#births.delete(group);
    this.#host.replicas.set(group, replica);
    if (kept.length === 0) return;
    // Deferred because the parent is in the middle of applying entries.
    this.#parts.clock.defer(() => {
      for (const { from, message } of kept) this.#host.onMessages(from, [message]);
    });
  }

  onTick(): void {
    const now = this.#parts.clock.monotonic();
    for (const replica of this.#host.replicas.values()) {
      if (replica.leads && !replica.silent) this.#maybePropose(replica, now);
    }
  }

  #maybePropose(replica: Replica, now: MonoMs): void {
    const { group, core, descriptor } = replica;
    const cut = this.#host.wishes.cut(group);
    const isOld = cut === null || descriptor.pact.attempt >= cut.attempt;
    const request = isOld ? null : createSplitRequest(descriptor, cut.at, cut.child);
    if (request === null) {
      if (this.#proposed.delete(group)) core.setLeaseAllowed(true);
      return;
    }
    if (now < (this.#proposed.get(group) ?? 0)) return;
    this.#proposed.set(group, (now + this.#parts.limits.electionMs) as MonoMs);
    // The child may soon elect another leader and modify keys that this lease covers.
    core.setLeaseAllowed(false);
    this.#parts.say('splitting a shard', { group, at: request.at, child: request.child });
    replica.queue({ kind: 'split', timestamp: this.#host.clusterClock.now(), request });
  }

  /** Step 1. The parent applies nothing until the returned promise, if any, resolves. */
  before(parent: Descriptor, entry: CommittedEntry): Promise<void> | undefined {
    const payload = entry.payload ?? decodeEntry(entry.bytes);
    const plan = payload.kind === 'split' ? planSplit(parent, payload.request) : null;
    if (plan === null) return undefined;
    const { shard: group, replica: self } = plan.child;
    if (this.#parts.state.descriptors.has(group)) return undefined;
    const present = this.#host.replicas.get(group);
    if (!this.#host.life.mayLive(group, self) || (present && present.self !== self)) {
      return undefined;
    }
    return this.#begin(plan.child, present);
  }

  async #begin(child: Descriptor, present: Replica | undefined): Promise<void> {
    const { state, log } = this.#parts;
    const { shard: group, replica, applied } = child;
    this.#births.set(group, { kept: [], opens: false });
    if (present !== undefined) {
      present.stop();
      this.#host.replicas.delete(group);
      await present.end();
    }
    const own = { group, replica };
    const { index, term } = applied;
    const held = log.held(group);
    const born = { term, vote: null, commit: index };
    const records: LogRecord[] = [];
    if ((held?.floor.index ?? 0) < index) records.push({ kind: 'floor', ...own, index, term });
    // Preserve any term and vote from the uninitialized replica. This write makes them durable.
    const promised = held !== null && held.hardState.term >= term ? held.hardState : born;
    const commit = promised.commit > index ? promised.commit : index;
    records.push({ kind: 'hard-state', ...own, state: { ...promised, commit } });
    await new Promise<void>((resolve) => this.#host.write(records, true, resolve));
    if (!state.descriptors.has(group)) state.expectSplitChild(group);
    // If the split is not applied by then, a snapshot moved the parent past it or the parent was
    // removed.
    this.#parts.clock.defer(() => {
      if (this.#births.get(group)?.opens === false) this.#bornAlone(group);
    });
  }

  /**
   * Opens a child whose parent will not apply the split here, from a received snapshot or its log.
   */
  #bornAlone(group: GroupId): void {
    const { state, log } = this.#parts;
    if (state.descriptors.has(group)) {
      this.#open(group, null, false).catch((error: unknown) => this.#parts.onFatal(error));
      return;
    }
    const held = log.held(group);
    if (held !== null) this.#born(group, this.#factory.logged(held));
  }

  /** Step 3. Runs synchronously after the entry is applied. */
  after(parent: Replica, { child, stateMachine }: AppliedSplit): void {
    const group = child.shard;
    const { leads, descriptor } = parent;
    this.#parts.say('shard split', {
      group: parent.group,
      child: group,
      born: stateMachine !== null,
    });
    if (this.#births.has(group)) {
      this.#open(group, stateMachine, leads).catch((error: unknown) => this.#parts.onFatal(error));
    }
    // If the child is tombstoned here, leave reporting it to the nodes that still have it.
    if (!this.#host.life.mayLive(group, child.replica)) return;
    // Propose an entry so that followers learn of the split's commit before the next heartbeat.
    if (leads) parent.queue({ kind: 'time', timestamp: this.#host.clusterClock.now() });
    const news = { parent: { ...descriptor }, child, leads };
    for (const listener of this.#listeners) listener(news);
  }

  /** Completes synchronously if the split supplied `machine`, since requests are waiting. */
  async #open(group: GroupId, machine: StateMachine | null, campaigns: boolean): Promise<void> {
    const birth = this.#births.get(group);
    if (birth !== undefined) birth.opens = true;
    const replica =
      machine === null
        ? await this.#factory.stored(group, false)
        : this.#factory.living(group, this.#parts.bornMachine(group, machine), false);
    // Quarantine at this point means that a snapshot reset the child's log before the split
    // applied.
    replica.late = replica.fenced;
    this.#born(group, replica);
    this.#host.wake(group);
    if (campaigns) this.#host.campaigns.begin(group, false);
  }
}
