/**
 * Tracks which nodes may have subscribers, so that publishers can skip the others.
 *
 * Each node announces one flag to each peer. A peer counts as having subscribers until it says
 * otherwise on the current connection, which covers restarts and joins. Calls on one
 * connection arrive in order, so announcements need no sequence numbers.
 */

import { type Clock, type PeriodicTask, repeat } from '../../common/clock.js';
import type { NodeId } from '../../shard/ids.js';
import type { Messenger, RemoteCall } from '../peers/messenger.js';
import type { MissedMessages } from './missed-messages.js';
import type { Subscriptions } from './subscriptions.js';

const TICKS_PER_ELECTION = 4;
/** The flag outlasts the last subscriber, so that short subscriptions do not each wait for the peers. */
const LINGER_TICKS = 10 * TICKS_PER_ELECTION;
/** Bounds the wait for a peer that sends heartbeats, but does not acknowledge the announcement. */
const MAX_WAIT_TICKS = 3 * TICKS_PER_ELECTION;
/** After this long without a tick, the peers may have stopped counting this node as live. */
const STALL_TICKS = 2;

export interface PresenceDeps {
  readonly clock: Clock;
  readonly messenger: Messenger;
  readonly options: { readonly electionMs: number };
  /** Returns the connected peers, including silent ones. */
  readonly connectedPeers: () => Iterable<NodeId>;
  /** Returns the connected peers that have sent a heartbeat within an election timeout. */
  readonly livePeers: () => readonly NodeId[];
}

type Announcement = readonly [from: NodeId, mayHaveSubscribers: boolean];

interface SentFlag {
  readonly flag: boolean;
  /** A failed announcement may still have arrived. It is repeated at the next tick. */
  state: 'in-flight' | 'acknowledged' | 'failed';
}

/** What a peer assumes on a new connection. */
const ASSUMED: SentFlag = { flag: true, state: 'acknowledged' };

export class SubscriberPresence {
  readonly #deps: PresenceDeps;
  readonly #subscriptions: Subscriptions;
  readonly #missed: MissedMessages;
  readonly #announce: RemoteCall<Announcement, true>;
  readonly #peersWithoutSubscribers = new Set<NodeId>();
  /** The peers whose flag was set when their last connection ended. */
  readonly #lostWithSubscribers = new Set<NodeId>();
  readonly #lastSent = new Map<NodeId, SentFlag>();
  /** This node's flag is set while this is positive. */
  #lingerTicks = 0;
  /** Shared by all subscribers that arrive before the live peers know that the flag is set. */
  #wait: {
    readonly promise: Promise<void>;
    readonly resolve: () => void;
    ticksLeft: number;
  } | null = null;
  #lastTickAt = 0;
  #ignoresFlagsUntil = 0;

  constructor(deps: PresenceDeps, subscriptions: Subscriptions, missed: MissedMessages) {
    this.#deps = deps;
    this.#missed = missed;
    this.#subscriptions = subscriptions;
    this.#announce = deps.messenger.define(
      'announceSubscribers',
      'binary',
      ([from, flag]: Announcement) => {
        if (flag) this.#peersWithoutSubscribers.delete(from);
        else {
          this.#peersWithoutSubscribers.add(from);
          missed.forget(from);
        }
        return true as const;
      },
    );
  }

  /** Starts announcing. Until then, the peers assume that this node has subscribers. */
  start(): PeriodicTask {
    this.#lastTickAt = this.#deps.clock.monotonic();
    return repeat(this.#deps.clock, async () => {
      this.#onTick();
      this.#missed.onTick();
      return this.#tickMs;
    });
  }

  onPeerDown(peer: NodeId): void {
    if (this.#peersWithoutSubscribers.delete(peer)) this.#lostWithSubscribers.delete(peer);
    else this.#lostWithSubscribers.add(peer);
    this.#lastSent.delete(peer);
    this.#missed.onPeerLost(peer);
  }

  /** The last flag that this node knows of a peer, which may be down. False if it has never connected. */
  hadSubscribers(peer: NodeId): boolean {
    const isConnected = [...this.#deps.connectedPeers()].includes(peer);
    return isConnected
      ? !this.#peersWithoutSubscribers.has(peer)
      : this.#lostWithSubscribers.has(peer);
  }

  /**
   * Returns this node, and the peers that a message or a question about subscribers must reach.
   *
   * @param coversTracking - Whether it may concern `TRACKING_CHANNEL`, whose subscribers set no flag.
   */
  nodesToAsk(coversTracking: boolean): NodeId[] {
    const peers = coversTracking ? this.#deps.livePeers() : this.#peersWithSubscribers();
    return [this.#deps.messenger.node, ...peers];
  }

  /**
   * Returns the live peers that may have subscribers. After a stall of this node, that is all of them:
   * a peer may have confirmed a subscription whose announcement this node has yet to read.
   */
  #peersWithSubscribers(): readonly NodeId[] {
    const peers = this.#deps.livePeers();
    const now = this.#deps.clock.monotonic();
    if (this.#isTickOverdue(now) || now < this.#ignoresFlagsUntil) return peers;
    return peers.filter((peer) => !this.#peersWithoutSubscribers.has(peer));
  }

  /**
   * Sets this node's flag. Call before confirming a subscription.
   *
   * @returns Null if there is nothing to wait for. Otherwise a promise that resolves once the live
   *   peers know, or after three election timeouts. It never rejects.
   */
  announceSubscriber(): Promise<void> | null {
    const wasSet = this.#lingerTicks > 0;
    this.#lingerTicks = LINGER_TICKS;
    if (!wasSet) {
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#wait = { promise, resolve, ticksLeft: MAX_WAIT_TICKS };
      this.#updatePeers();
    }
    return this.#wait?.promise ?? null;
  }

  get #tickMs(): number {
    return this.#deps.options.electionMs / TICKS_PER_ELECTION;
  }

  #isTickOverdue(now: number): boolean {
    return now - this.#lastTickAt > STALL_TICKS * this.#tickMs;
  }

  #onTick(): void {
    const now = this.#deps.clock.monotonic();
    if (this.#isTickOverdue(now)) this.#ignoresFlagsUntil = now + this.#deps.options.electionMs;
    this.#lastTickAt = now;
    if (this.#subscriptions.needsAnnouncement) this.#lingerTicks = LINGER_TICKS;
    else if (this.#lingerTicks > 0) this.#lingerTicks--;
    if (this.#wait !== null) this.#wait.ticksLeft--;
    this.#updatePeers();
  }

  #updatePeers(): void {
    for (const peer of this.#deps.connectedPeers()) void this.#updatePeer(peer);
    this.#maybeEndWait();
  }

  async #updatePeer(peer: NodeId): Promise<void> {
    const { messenger, options } = this.#deps;
    const flag = this.#lingerTicks > 0;
    const last = this.#lastSent.get(peer) ?? ASSUMED;
    if (last.flag === flag && last.state !== 'failed') return;
    // A subscriber would not wait for this peer, whose first heartbeat may just not have arrived yet.
    if (!flag && !this.#deps.livePeers().includes(peer)) return;
    const sent: SentFlag = { flag, state: 'in-flight' };
    this.#lastSent.set(peer, sent);
    const reply = await this.#announce(peer, [messenger.node, flag], options.electionMs);
    sent.state = reply === undefined ? 'failed' : 'acknowledged';
    this.#maybeEndWait();
  }

  #maybeEndWait(): void {
    if (this.#wait === null) return;
    const knows = (peer: NodeId): boolean =>
      (this.#lastSent.get(peer) ?? ASSUMED).state === 'acknowledged';
    if (this.#wait.ticksLeft > 0 && !this.#deps.livePeers().every(knows)) return;
    this.#wait.resolve();
    this.#wait = null;
  }
}
