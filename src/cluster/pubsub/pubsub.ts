/**
 * Cluster-wide publish/subscribe, outside the Raft log. Each node knows only its own subscribers,
 * and every message goes to the live nodes that may have any. Delivery is at most once, and a
 * subscriber that may have missed a message is closed.
 */

import type { ChannelMessage } from '../../api/reply.js';
import type { StepRunner, Steps } from '../../common/steps.js';
import type { MemoryBudget } from '../../memory/budget.js';
import type { NodeId } from '../../shard/ids.js';
import type { RemoteCall } from '../peers/messenger.js';
import { emptyMessage, sumColumn } from './channels.js';
import { type MissedChannels, MissedMessages, type MissedMessagesDeps } from './missed-messages.js';
import { type PresenceDeps, SubscriberPresence } from './presence.js';
import { SubscriberQueries } from './subscriber-queries.js';
import { isTrackingChannel, Subscriptions } from './subscriptions.js';

const MAX_BATCH_MESSAGES = 256;
const MAX_BATCH_BYTES = 1024 * 1024;
/** A node that is this far behind drops further batches. */
const MAX_UNDELIVERED_BYTES = 256 * 1024 * 1024;

type PubSubDeps = PresenceDeps & MissedMessagesDeps;

interface QueuedMessage {
  readonly message: ChannelMessage;
  readonly done: (deliveries: number) => void;
}

const messageBytes = ([, channel, payload]: ChannelMessage): number =>
  channel.length + payload.length;

export class PubSub {
  readonly subscriptions: Subscriptions;
  readonly presence: SubscriberPresence;
  readonly missed: MissedMessages;
  readonly queries: SubscriberQueries;
  readonly #maxUndeliveredBytes: number;
  readonly #deps: PubSubDeps;
  readonly #scheduler: StepRunner;
  readonly #deliver: RemoteCall<readonly ChannelMessage[], number[]>;
  /** Bounded by the servers' in-flight limits, since a request completes only after its broadcast. */
  readonly #outbox: QueuedMessage[] = [];
  #isSending = false;
  #lastDelivery: Promise<unknown> = Promise.resolve();
  #undeliveredBytes = 0;

  constructor(deps: PubSubDeps, scheduler: StepRunner, memory: MemoryBudget) {
    const { messenger } = deps;
    this.subscriptions = new Subscriptions(memory);
    this.missed = new MissedMessages(deps, (channels) => this.#closeSubscribers(channels));
    this.presence = new SubscriberPresence(deps, this.subscriptions, this.missed);
    this.queries = new SubscriberQueries(messenger, this.subscriptions, this.presence, scheduler);
    this.#maxUndeliveredBytes = memory.scaled(MAX_UNDELIVERED_BYTES);
    memory.meter('pubsub', () => this.#undeliveredBytes);
    this.#deps = deps;
    this.#scheduler = scheduler;
    this.#deliver = messenger.define('publish', 'binary', (messages: readonly ChannelMessage[]) =>
      this.#deliverLocally(messages),
    );
  }

  /** Delivers messages in call order. Resolves with the number of deliveries that nodes confirmed. */
  publish(message: ChannelMessage): Promise<number> {
    return new Promise((done) => {
      this.#outbox.push({ message, done });
      if (!this.#isSending) void this.#drainOutbox();
    });
  }

  /**
   * Whether to refuse PUBLISH, because subscribers would miss the message and this node may be unable
   * to tell them. A brief loss of the quorum, such as a reconnect, does not count.
   */
  isCutOffFromSubscribers(): boolean {
    const { isolatedMs, options, allPeers, livePeers } = this.#deps;
    if (isolatedMs() < options.electionMs) return false;
    const live = livePeers();
    return allPeers().some((peer) => !live.includes(peer) && this.presence.hadSubscribers(peer));
  }

  /** Delivers one batch after the other, since a sender that timed out sends its next one early. */
  async #deliverLocally(messages: readonly ChannelMessage[]): Promise<number[]> {
    if (this.#undeliveredBytes > this.#maxUndeliveredBytes) return [];
    const bytes = messages.reduce((sum, message) => sum + messageBytes(message), 0);
    const delivery = this.#lastDelivery.then(() =>
      this.#scheduler.runSteps(this.subscriptions.deliver(messages)),
    );
    this.#undeliveredBytes += bytes;
    const release = (): void => {
      this.#undeliveredBytes -= bytes;
    };
    this.#lastDelivery = delivery.then(release, release);
    return delivery;
  }

  /** Keeps its place among the deliveries, so that a subscriber gets no message from after the gap. */
  #closeSubscribers(channels: MissedChannels): Promise<unknown> {
    const { subscriptions } = this;
    const steps: Steps<unknown> =
      channels === null
        ? subscriptions.closeAll()
        : subscriptions.deliver(channels.map(emptyMessage), 'close');
    const closing = this.#lastDelivery.then(() => this.#scheduler.runSteps(steps));
    this.#lastDelivery = closing.catch(() => undefined);
    return closing;
  }

  #deliverAfterNotice(
    node: NodeId,
    messages: readonly ChannelMessage[],
  ): Promise<number[] | undefined> {
    const notice = this.missed.sendNotice(node);
    if (notice === null) return this.#deliver(node, messages);
    return notice.then((isSent) => (isSent ? this.#deliver(node, messages) : undefined));
  }

  /** One batch is in flight at a time, which keeps the order and cannot overflow the transport. */
  async #drainOutbox(): Promise<void> {
    this.#isSending = true;
    // A transaction's messages then share a batch, which those of other nodes cannot interrupt.
    await Promise.resolve();
    while (this.#outbox.length > 0) {
      const batch = this.#takeBatch();
      const messages = batch.map(({ message }) => message);
      const coversTracking = messages.some(([kind, name]) => isTrackingChannel(kind, name));
      const nodes = this.presence.nodesToAsk(coversTracking);
      const skipped = this.#deps.livePeers().filter((peer) => !nodes.includes(peer));
      const responses = await Promise.all(
        nodes.map((node) => this.#deliverAfterNotice(node, messages)),
      );
      // A node that drops a batch responds without counts.
      const confirmedBy = nodes.filter((_, i) => responses[i]?.length === messages.length);
      this.missed.onPublished(messages, confirmedBy, skipped);
      for (const [i, { done }] of batch.entries()) done(sumColumn(responses, i));
    }
    this.#isSending = false;
  }

  #takeBatch(): QueuedMessage[] {
    let count = 0;
    let bytes = 0;
    for (const { message } of this.#outbox) {
      bytes += messageBytes(message);
      if (++count === MAX_BATCH_MESSAGES || bytes >= MAX_BATCH_BYTES) break;
    }
    return this.#outbox.splice(0, count);
  }
}
