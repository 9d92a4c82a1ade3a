/**
 * Tells each node which channels' messages it may have missed, so that it can close their subscribers.
 *
 * @see docs/internals/connections.md#missed-messages
 */

import { MISSED_MESSAGES_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import type { ChannelMessage } from '../../api/reply.js';
import { toByteKey } from '../../common/bytes.js';
import type { ChannelId } from '../../kv/handler/source.js';
import type { NodeId } from '../../shard/ids.js';
import type { Messenger, RemoteCall } from '../peers/messenger.js';

const MAX_NOTICE_CHANNELS = 1024;
const MAX_NOTICE_BYTES = 64 * 1024;
/** The length of a period of `#skipped`, in election timeouts. A failed link is noticed within one. */
const SKIP_PERIOD_ELECTIONS = 2;
/** A node closes its subscribers once it has had no quorum for this many election timeouts. */
const CUT_OFF_ELECTIONS = 3;

/** Null stands for all channels. */
export type MissedChannels = readonly ChannelId[] | null;
type Notice = readonly [target: NodeId, channels: MissedChannels];

export interface MissedMessagesDeps {
  readonly clock: { monotonic(): number };
  readonly messenger: Messenger;
  readonly options: { readonly electionMs: number };
  /** Returns the other members, including those that are down. */
  readonly allPeers: () => readonly NodeId[];
  readonly livePeers: () => readonly NodeId[];
  /** For how long this node has been without a quorum. 0 if it has one. */
  readonly isolatedMs: () => number;
  readonly clusterVersion: () => number;
}

/** A bounded set of channels, which stands for all channels once it has overflowed. */
class ChannelSet {
  #ids: Set<ChannelId> | null = new Set();
  #bytes = 0;

  get channels(): MissedChannels {
    return this.#ids && [...this.#ids];
  }

  add(channels: MissedChannels): void {
    if (channels === null) this.#ids = null;
    for (const id of channels ?? []) {
      if (this.#ids === null) return;
      if (this.#ids.has(id)) continue;
      this.#bytes += id.length;
      if (this.#ids.add(id).size > MAX_NOTICE_CHANNELS || this.#bytes > MAX_NOTICE_BYTES)
        this.#ids = null;
    }
  }
}

/** Notices that have yet to be sent, by the node that they are for. */
class Notices extends Map<NodeId, ChannelSet> {
  add(target: NodeId, channels: MissedChannels): void {
    const set = this.get(target) ?? new ChannelSet();
    set.add(channels);
    this.set(target, set);
  }
}

/** The channels that were not sent to some peers, because those had said that they have no subscribers. */
const newSkipPeriod = () => ({ channels: new ChannelSet(), peers: new Set<NodeId>() });

export class MissedMessages {
  readonly #deps: MissedMessagesDeps;
  readonly #closeSubscribers: (channels: MissedChannels) => Promise<unknown>;
  readonly #notify: RemoteCall<Notice, true>;
  /** For the node that has missed the messages, which may be this one. */
  readonly #undelivered = new Notices();
  /** For another peer to pass on. Notices from other nodes are not relayed again, so none can circle. */
  readonly #unrelayed = new Notices();
  readonly #inFlight = new Map<NodeId, Promise<boolean>>();
  /** The current period and the previous one. */
  #skipped = [newSkipPeriod(), newSkipPeriod()] as const;
  #skipPeriodStartedAt = 0;
  #wasCutOff = false;

  constructor(
    deps: MissedMessagesDeps,
    closeSubscribers: (channels: MissedChannels) => Promise<unknown>,
  ) {
    this.#deps = deps;
    this.#closeSubscribers = closeSubscribers;
    this.#notify = deps.messenger.define(
      'missedMessages',
      'binary',
      async ([target, channels]: Notice) => {
        if (target === deps.messenger.node) await closeSubscribers(channels);
        else this.#undelivered.add(target, channels);
        return true as const;
      },
    );
  }

  /**
   * Records what became of a batch. Every member that is in neither list has missed it.
   *
   * @param confirmedBy - The nodes that delivered it.
   * @param skipped - The live peers that had said that they have no subscribers.
   */
  onPublished(
    messages: readonly ChannelMessage[],
    confirmedBy: readonly NodeId[],
    skipped: readonly NodeId[],
  ): void {
    const { messenger, allPeers, clusterVersion } = this.#deps;
    const others = [messenger.node, ...allPeers()].filter((node) => !confirmedBy.includes(node));
    if (others.length === 0 || clusterVersion() < MISSED_MESSAGES_CLUSTER_VERSION) return;
    const channels = messages.map(([kind, name]): ChannelId => `${kind}:${toByteKey(name)}`);
    const [period] = this.#skipped;
    if (skipped.length > 0) period.channels.add(channels);
    for (const node of others) {
      if (skipped.includes(node)) period.peers.add(node);
      else this.#addNotice(node, channels);
    }
  }

  /**
   * Sends a node its notice, if there is one. No message may overtake it, or a subscriber would see a gap.
   *
   * @returns Null if there is nothing to wait for. Otherwise, whether the node has got the notice.
   */
  sendNotice(node: NodeId): Promise<boolean> | null {
    const inFlight = this.#inFlight.get(node);
    if (inFlight !== undefined)
      return inFlight.then((isSent) => isSent && (this.sendNotice(node) ?? true));
    if (!this.#undelivered.has(node)) return null;
    const sending = this.#send(this.#undelivered, node, node).then((isSent) => {
      this.#inFlight.delete(node);
      if (!this.#undelivered.has(node)) this.#unrelayed.delete(node);
      return isSent;
    });
    this.#inFlight.set(node, sending);
    return sending;
  }

  /** Sends the notices of all live nodes, and hands those of the others to a live peer. */
  async sendAllNotices(): Promise<void> {
    const live = this.#deps.livePeers();
    const [relay] = live;
    const reachable = [this.#deps.messenger.node, ...live];
    const unreachable = [...this.#unrelayed.keys()].filter((node) => !reachable.includes(node));
    await Promise.all([
      ...reachable.map((node) => (this.#inFlight.has(node) ? null : this.sendNotice(node))),
      ...unreachable.map((node) => relay !== undefined && this.#send(this.#unrelayed, node, relay)),
    ]);
  }

  /** A node that has no subscribers, as after its restart, need not hear of earlier messages. */
  forget(peer: NodeId): void {
    this.#undelivered.delete(peer);
    this.#unrelayed.delete(peer);
  }

  /** The peer may have noticed the failure first, and confirmed a subscription that it could not announce. */
  onPeerLost(peer: NodeId): void {
    for (const { peers, channels } of this.#skipped)
      if (peers.delete(peer)) this.#addNotice(peer, channels.channels);
  }

  /** Call several times per election timeout. */
  onTick(): void {
    const { clock, options, messenger, allPeers, livePeers, isolatedMs } = this.#deps;
    const [members, live] = [[messenger.node, ...allPeers()], livePeers()];
    for (const node of members) if (!live.includes(node)) this.onPeerLost(node);
    for (const node of this.#undelivered.keys()) if (!members.includes(node)) this.forget(node);
    const now = clock.monotonic();
    if (now - this.#skipPeriodStartedAt >= SKIP_PERIOD_ELECTIONS * options.electionMs) {
      this.#skipped = [newSkipPeriod(), this.#skipped[0]];
      this.#skipPeriodStartedAt = now;
    }
    void this.sendAllNotices();
    const isCutOff = isolatedMs() >= CUT_OFF_ELECTIONS * options.electionMs;
    if (isCutOff && !this.#wasCutOff) void this.#closeSubscribers(null);
    this.#wasCutOff = isCutOff;
  }

  #addNotice(target: NodeId, channels: MissedChannels): void {
    this.#undelivered.add(target, channels);
    this.#unrelayed.add(target, channels);
  }

  /** Takes the notice for `target` out of `notices`, and puts it back unless `to` confirms it. */
  async #send(notices: Notices, target: NodeId, to: NodeId): Promise<boolean> {
    const { channels } = notices.get(target) as ChannelSet;
    notices.delete(target);
    const reply = await this.#notify(to, [target, channels], this.#deps.options.electionMs);
    if (reply === undefined) notices.add(target, channels);
    return reply !== undefined;
  }
}
