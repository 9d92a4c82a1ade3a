/**
 * Cluster-wide publish/subscribe, outside the Raft log. Each node knows only its own subscribers,
 * and every message goes to the live nodes that may have any. Delivery is at most once, and a
 * subscriber that may have missed a message is closed.
 */

import { newStepBudget, reusableGlob } from '../../api/glob.js';
import { MAX_REPLY_BYTES, MAX_REPLY_ELEMENTS } from '../../api/limits.js';
import type { ChannelMessage } from '../../api/reply.js';
import { type ByteKey, EMPTY_BYTES, fromByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { NameSet } from '../../common/map-key.js';
import type { StepRunner, Steps } from '../../common/steps.js';
import { CommandError } from '../../kv/handler/errors.js';
import type { ChannelId } from '../../kv/handler/source.js';
import type { MemoryBudget } from '../../memory/budget.js';
import type { NodeId } from '../../shard/ids.js';
import type { RemoteCall } from '../peers/messenger.js';
import { type MissedChannels, MissedMessages, type MissedMessagesDeps } from './missed-messages.js';
import { type PresenceDeps, SubscriberPresence } from './presence.js';
import {
  isTrackingChannel,
  MAX_USER_MATCH_STEPS,
  nameChunks,
  type SubscriptionKind,
  Subscriptions,
} from './subscriptions.js';

const MAX_BATCH_MESSAGES = 256;
const MAX_BATCH_BYTES = 1024 * 1024;
/** A node that is this far behind drops further batches. */
const MAX_UNDELIVERED_BYTES = 256 * 1024 * 1024;
/** A script holds its locks while it waits for the number of receivers. */
const RECEIVERS_TIMEOUT_MS = 500;

type PubSubDeps = PresenceDeps & MissedMessagesDeps;

interface QueuedMessage {
  readonly message: ChannelMessage;
  readonly done: (deliveries: number) => void;
}

/** Cluster clients ask every node and add up the replies, so they get only one node's share. */
type Scope = 'node' | 'cluster';
type CountRequest = readonly [kind: SubscriptionKind, names: readonly ByteKey[]];
type ListRequest = readonly [kind: SubscriptionKind, pattern: Uint8Array | null];
/** Null if there are too many names, or the pattern is too slow. */
type Listing = readonly ByteKey[] | null;

const LISTING_TOO_LARGE = new CommandError(
  `ERR a node lists at most ${MAX_REPLY_ELEMENTS} channels or patterns, 16 MiB in total, within ${MAX_USER_MATCH_STEPS} matching steps; use a narrower pattern`,
  'LIMIT',
);

const messageBytes = ([, channel, payload]: ChannelMessage): number =>
  channel.length + payload.length;

const isExact = (id: ChannelId): boolean => id.startsWith('exact');
const channelName = (id: ChannelId): ByteKey => id.slice(id.indexOf(':') + 1);

const emptyMessage = (id: ChannelId): ChannelMessage => [
  id.startsWith('shard') ? 'shard' : 'channel',
  fromByteKey(channelName(id)),
  EMPTY_BYTES,
];

export class PubSub {
  readonly subscriptions: Subscriptions;
  readonly presence: SubscriberPresence;
  readonly missed: MissedMessages;
  readonly #maxUndeliveredBytes: number;
  readonly #node: NodeId;
  readonly #deps: PubSubDeps;
  readonly #scheduler: StepRunner;
  readonly #deliver: RemoteCall<readonly ChannelMessage[], number[]>;
  readonly #count: RemoteCall<CountRequest, number[]>;
  readonly #countReceivers: RemoteCall<readonly ChannelId[], number[]>;
  readonly #list: RemoteCall<ListRequest, Listing>;
  /** Bounded by the servers' in-flight limits, since a request completes only after its broadcast. */
  readonly #outbox: QueuedMessage[] = [];
  #isSending = false;
  #lastDelivery: Promise<unknown> = Promise.resolve();
  #undeliveredBytes = 0;
  #lastListing: Promise<unknown> = Promise.resolve();

  constructor(deps: PubSubDeps, scheduler: StepRunner, memory: MemoryBudget) {
    const { messenger } = deps;
    this.subscriptions = new Subscriptions(memory);
    this.missed = new MissedMessages(deps, (channels) => this.#closeSubscribers(channels));
    this.presence = new SubscriberPresence(deps, this.subscriptions, this.missed);
    this.#maxUndeliveredBytes = memory.scaled(MAX_UNDELIVERED_BYTES);
    memory.meter('pubsub', () => this.#undeliveredBytes);
    this.#node = messenger.node;
    this.#deps = deps;
    this.#scheduler = scheduler;
    this.#deliver = messenger.define('publish', 'binary', (messages: readonly ChannelMessage[]) =>
      this.#deliverLocally(messages),
    );
    this.#count = messenger.define('countSubscribers', 'binary', ([kind, names]: CountRequest) =>
      names.map((name) => this.subscriptions.byName(kind).get(name)?.size ?? 0),
    );
    this.#countReceivers = messenger.define(
      'countReceivers',
      'binary',
      (channels: readonly ChannelId[]) =>
        scheduler.runSteps(this.subscriptions.deliver(channels.map(emptyMessage), 'count')),
    );
    this.#list = messenger.define('listSubscriptions', 'binary', (request: ListRequest) =>
      scheduler.runSteps(this.#listLocally(request)),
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

  /** Counts the `Audience` of each channel. Unreachable nodes are left out. */
  async countReceivers(channels: readonly ChannelId[]): Promise<number[]> {
    const exact = channels.filter(isExact).map(channelName);
    const others = channels.filter((id) => !isExact(id));
    const coversTracking = channels.some((id) => isTrackingChannel('channel', channelName(id)));
    const nodes = this.#nodes('cluster', coversTracking);
    const askAll = <Request>(call: RemoteCall<Request, number[]>, request: Request) =>
      Promise.all(nodes.map((node) => call(node, request, RECEIVERS_TIMEOUT_MS)));
    const [ofExact, ofOthers] = await Promise.all([
      exact.length > 0 ? askAll(this.#count, ['channel', exact]) : [],
      others.length > 0 ? askAll(this.#countReceivers, others) : [],
    ]);
    let [nextExact, nextOther] = [0, 0];
    return channels.map((id) =>
      isExact(id) ? sumColumn(ofExact, nextExact++) : sumColumn(ofOthers, nextOther++),
    );
  }

  /** Counts the subscribers of each name in one of `nameChunks`. Unreachable nodes are left out. */
  async countSubscribers(request: CountRequest, scope: Scope): Promise<number[]> {
    const [kind, names] = request;
    const coversTracking = names.some((name) => isTrackingChannel(kind, name));
    const nodes = this.#nodes(scope, coversTracking);
    const counts = await Promise.all(nodes.map((node) => this.#count(node, request)));
    return names.map((_, i) => sumColumn(counts, i));
  }

  /**
   * Lists the distinct channels or patterns that have subscribers. Unreachable nodes are left out.
   *
   * @throws {CommandError} `LIMIT` if a node has too many, or the pattern is too slow.
   */
  listNames(request: ListRequest, scope: Scope): Promise<NameSet> {
    // One at a time, because each can hold every name in memory.
    const listing = this.#lastListing.then(async () => {
      const [kind] = request;
      const nodes = this.#nodes(scope, kind === 'channel');
      const lists = await Promise.all(nodes.map((node) => this.#list(node, request)));
      if (lists.includes(null)) throw LISTING_TOO_LARGE;
      return this.#scheduler.runSteps(union(lists));
    });
    this.#lastListing = listing.then(
      () => undefined,
      () => undefined,
    );
    return listing;
  }

  /** @param coversTracking - Whether the request may concern `TRACKING_CHANNEL`. */
  #nodes(scope: Scope, coversTracking: boolean): NodeId[] {
    if (scope === 'node') return [this.#node];
    const peers = coversTracking ? this.#deps.livePeers() : this.presence.peersWithSubscribers();
    return [this.#node, ...peers];
  }

  *#listLocally([kind, pattern]: ListRequest): Steps<Listing> {
    const matches = pattern === null ? () => true : reusableGlob(pattern);
    const found: ByteKey[] = [];
    let bytes = 0;
    let stepsLeft = MAX_USER_MATCH_STEPS;
    for (const chunk of nameChunks([...this.subscriptions.byName(kind).keys()])) {
      const budget = newStepBudget();
      stepsLeft -= budget.remaining;
      try {
        for (const name of chunk) {
          if (!matches(name, budget)) continue;
          found.push(name);
          bytes += name.length;
        }
      } catch (error) {
        if (error instanceof RkvError) return null;
        throw error;
      }
      stepsLeft += budget.remaining;
      if (stepsLeft < 0 || found.length > MAX_REPLY_ELEMENTS || bytes > MAX_REPLY_BYTES)
        return null;
      yield;
    }
    return found;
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
      const nodes = this.#nodes('cluster', coversTracking);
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

const sumColumn = (rows: readonly (readonly number[] | undefined)[], column: number): number =>
  rows.reduce((sum, row) => sum + (row?.[column] ?? 0), 0);

function* union(lists: readonly (Listing | undefined)[]): Steps<NameSet> {
  const names = new NameSet();
  for (const list of lists) {
    for (const chunk of nameChunks(list ?? [])) {
      for (const name of chunk) names.add(name);
      yield;
    }
  }
  return names;
}
