/**
 * Cluster-wide publish/subscribe, outside the Raft log. Each node knows only its own subscribers,
 * and every message is broadcast to the live nodes. Delivery is at most once.
 */
import type { ByteKey } from '../../common/bytes.js';
import type { NodeId } from '../../common/ids.js';
import type { ChannelMessage } from '../../kv/txn/txn.js';
import type { Messenger, RemoteCall } from '../peers/messenger.js';
import { METHOD } from '../peers/peer-rpc.js';
import { type SubscriptionKind, Subscriptions } from './subscriptions.js';

const MAX_BATCH_MESSAGES = 256;
const MAX_BATCH_BYTES = 1024 * 1024;

interface QueuedMessage {
  readonly message: ChannelMessage;
  readonly done: (deliveries: number) => void;
}

type CountRequest = readonly [kind: SubscriptionKind, names: readonly ByteKey[] | null];
type Counts = readonly (readonly [name: ByteKey, subscribers: number])[];

export class PubSub {
  readonly subscriptions = new Subscriptions();
  readonly #node: NodeId;
  readonly #livePeers: () => readonly NodeId[];
  readonly #deliver: RemoteCall<readonly ChannelMessage[], number[]>;
  readonly #count: RemoteCall<CountRequest, Counts>;
  /** Bounded by the servers' in-flight limits, since a request completes only after its broadcast. */
  readonly #outbox: QueuedMessage[] = [];
  #isSending = false;

  /** @param livePeers - Returns the other nodes that are currently reachable. */
  constructor(messenger: Messenger, livePeers: () => readonly NodeId[]) {
    this.#node = messenger.node;
    this.#livePeers = livePeers;
    this.#deliver = messenger.define(METHOD.publish, (messages: readonly ChannelMessage[]) =>
      messages.map((message) => this.subscriptions.deliver(message)),
    );
    this.#count = messenger.define(
      METHOD.countSubscribers,
      ([kind, names]: CountRequest): Counts => {
        const byName = this.subscriptions.byName(kind);
        return Array.from(new Set(names ?? byName.keys()), (name) => [
          name,
          byName.get(name)?.size ?? 0,
        ]);
      },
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
   * Counts subscribers by channel or pattern. Unreachable nodes are left out.
   *
   * @param names - Null selects every name that has a subscriber.
   */
  async countSubscribers(
    kind: SubscriptionKind,
    names: readonly ByteKey[] | null,
    scope: 'node' | 'cluster',
  ): Promise<Map<ByteKey, number>> {
    const nodes = [this.#node, ...(scope === 'cluster' ? this.#livePeers() : [])];
    const totals = new Map<ByteKey, number>();
    for (const counts of await Promise.all(nodes.map((node) => this.#count(node, [kind, names])))) {
      for (const [name, count] of counts ?? []) totals.set(name, (totals.get(name) ?? 0) + count);
    }
    return totals;
  }

  /** One batch is in flight at a time, which keeps the order and cannot overflow the transport. */
  async #drainOutbox(): Promise<void> {
    this.#isSending = true;
    while (this.#outbox.length > 0) {
      const batch = this.#takeBatch();
      const messages = batch.map(({ message }) => message);
      const nodes = [this.#node, ...this.#livePeers()];
      const responses = await Promise.all(nodes.map((node) => this.#deliver(node, messages)));
      for (const [i, { done }] of batch.entries())
        done(responses.reduce((sum, deliveries) => sum + (deliveries?.[i] ?? 0), 0));
    }
    this.#isSending = false;
  }

  #takeBatch(): QueuedMessage[] {
    let count = 0;
    let bytes = 0;
    for (const { message } of this.#outbox) {
      const [, channel, payload] = message;
      bytes += channel.length + payload.length;
      if (++count === MAX_BATCH_MESSAGES || bytes >= MAX_BATCH_BYTES) break;
    }
    return this.#outbox.splice(0, count);
  }
}
