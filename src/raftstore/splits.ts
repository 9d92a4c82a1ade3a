/**
 * Splits on this node (DESIGN section 7, "Split"). Where a shard is led here and the catalogue
 * wants it cut, the split is proposed. Everywhere it is applied in these steps:
 *
 * 1. The log of the child begins: a floor, durable before anything of the child reaches the store.
 *    A replica that a message or the last start has made of it ends here; its log stays.
 * 2. The entry is applied: both shards exist, and their descriptors go to disk in one batch.
 * 3. The child's replica opens on its rows and its log; beside the parent's leader it campaigns.
 *
 * A crash before that batch leaves a log without rows. The parent's log then brings the split
 * again; until it does, the replica votes by its log (`ReplicaFactory.logged`).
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

/** Messages of the leader that a child being born gets: a few milliseconds' worth. */
const MAX_KEPT = 64;

/** A child between the beginning of its log and its opening. */
interface Birth {
  /** What others say to it meanwhile. */
  readonly kept: { readonly from: NodeId; readonly message: PeerMessage }[];
  /** Its replica is being made. */
  opens: boolean;
}

export interface SplitNews {
  readonly parent: Descriptor;
  readonly child: Descriptor;
  /** The parent is led here. */
  readonly leads: boolean;
}

export class Splits {
  readonly #host: Host;
  readonly #parts: HostParts;
  readonly #factory: ReplicaFactory;
  readonly #listeners: ((split: SplitNews) => void)[] = [];
  /** Nobody else may make these, and their leader asks for votes at this very moment. */
  readonly #births = new Map<GroupId, Birth>();
  /** Groups with a proposal of which nothing is known yet, until when that is believed. */
  readonly #proposed = new Map<GroupId, MonoMs>();

  constructor(host: Host, parts: HostParts, factory: ReplicaFactory) {
    this.#host = host;
    this.#parts = parts;
    this.#factory = factory;
  }

  /** Called as soon as both shards exist. */
  onSplit(listener: (split: SplitNews) => void): void {
    this.#listeners.push(listener);
  }

  /** Whether the message is for a child that is not open yet; it hears it then. */
  keepsFor(from: NodeId, message: PeerMessage): boolean {
    const kept = this.#births.get(message.group)?.kept;
    if (kept === undefined) return false;
    // What is lost comes again, only later.
    if (kept.length < MAX_KEPT) kept.push({ from, message });
    return true;
  }

  #born(group: GroupId, replica: Replica): void {
    const kept = this.#births.get(group)?.kept ?? [];
    this.#births.delete(group);
    this.#host.replicas.set(group, replica);
    if (kept.length === 0) return;
    // Not in the midst of its parent's entries.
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
    // Another may soon lead, and change, what this lease still answers for.
    core.setLeaseAllowed(false);
    this.#parts.say('splitting a shard', { group, at: request.at, child: request.child });
    replica.queue({ kind: 'split', timestamp: this.#host.clusterClock.now(), request });
  }

  /** Step 1; undefined: nothing to wait for. Nothing else is applied to the parent meanwhile. */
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
    // What it has promised as an empty one stands, and is durable when this is.
    const promised = held !== null && held.hardState.term >= term ? held.hardState : born;
    const commit = promised.commit > index ? promised.commit : index;
    records.push({ kind: 'hard-state', ...own, state: { ...promised, commit } });
    await new Promise<void>((resolve) => this.#host.write(records, true, resolve));
    if (!state.descriptors.has(group)) state.expectSplitChild(group);
    // Not applied by then: a snapshot has taken the parent past the split, or it was removed.
    this.#parts.clock.defer(() => {
      if (this.#births.get(group)?.opens === false) this.#bornAlone(group);
    });
  }

  /** Its parent does not split here: it goes on with what a snapshot has brought, or its log. */
  #bornAlone(group: GroupId): void {
    const { state, log } = this.#parts;
    if (state.descriptors.has(group)) {
      this.#open(group, null, false).catch((error: unknown) => this.#parts.onFatal(error));
      return;
    }
    const held = log.held(group);
    if (held !== null) this.#born(group, this.#factory.logged(held));
  }

  /** Step 3; runs right behind the entry. */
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
    // A child that must not live here is told of by whoever has it, if anybody.
    if (!this.#host.life.mayLive(group, child.replica)) return;
    // Its commit goes to the others with the next entry, not with the next heartbeat.
    if (leads) parent.queue({ kind: 'time', timestamp: this.#host.clusterClock.now() });
    const news = { parent: { ...descriptor }, child, leads };
    for (const listener of this.#listeners) listener(news);
  }

  /** At once if the split has made it: its callers wait. */
  async #open(group: GroupId, machine: StateMachine | null, campaigns: boolean): Promise<void> {
    const birth = this.#births.get(group);
    if (birth !== undefined) birth.opens = true;
    const replica =
      machine === null
        ? await this.#factory.stored(group, false)
        : this.#factory.living(group, this.#parts.bornMachine(group, machine), false);
    // A snapshot was on its way to it before its parent got here, and has begun its log anew.
    replica.late = replica.fenced;
    this.#born(group, replica);
    this.#host.wake(group);
    if (campaigns) this.#host.campaigns.begin(group, false);
  }
}
