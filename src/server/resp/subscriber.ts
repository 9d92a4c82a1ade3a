/** One connection's pub/sub subscriptions. */
import type {
  Subscriber,
  SubscriptionKind,
  Subscriptions,
} from '../../cluster/pubsub/subscriptions.js';
import type { ByteKey } from '../../common/bytes.js';
import { compiledGlobBytes } from '../../common/glob.js';
import { MAX_REQUEST_BYTES } from '../../common/limits.js';
import { bulk } from '../../common/reply.js';
import type { ChannelMessage } from '../../kv/txn/txn.js';

const MESSAGE_TYPES = {
  channel: bulk('message'),
  shard: bulk('smessage'),
  pattern: bulk('pmessage'),
};
/** Approximate memory per subscription, excluding its name. */
const SUBSCRIPTION_OVERHEAD_BYTES = 128;

const subscriptionBytes = (kind: SubscriptionKind, name: ByteKey): number =>
  SUBSCRIPTION_OVERHEAD_BYTES + name.length + (kind === 'pattern' ? compiledGlobBytes(name) : 0);

export interface PushTarget {
  /** Sends an out-of-band message, or disconnects a client that is too far behind. */
  sendPush(items: readonly Uint8Array[]): void;
  /** Closes the connection immediately. */
  destroy(): void;
}

export class ClientSubscriber implements Subscriber {
  readonly names: Record<SubscriptionKind, Set<ByteKey>> = {
    channel: new Set(),
    shard: new Set(),
    pattern: new Set(),
  };
  readonly #subscriptions: Subscriptions;
  readonly #target: PushTarget;
  #bytes = 0;

  constructor(subscriptions: Subscriptions, target: PushTarget) {
    this.#subscriptions = subscriptions;
    this.#target = target;
  }

  get isSubscribed(): boolean {
    return this.#bytes > 0;
  }

  /** The count in a confirmation. Redis adds up channels and patterns, but not shard channels. */
  count(kind: SubscriptionKind): number {
    const { channel, pattern, shard } = this.names;
    return kind === 'shard' ? shard.size : channel.size + pattern.size;
  }

  hasCapacityFor(kind: SubscriptionKind, names: readonly ByteKey[]): boolean {
    return (
      names.reduce((sum, name) => sum + subscriptionBytes(kind, name), this.#bytes) <=
      MAX_REQUEST_BYTES
    );
  }

  subscribe(kind: SubscriptionKind, name: ByteKey): void {
    if (this.names[kind].has(name)) return;
    this.names[kind].add(name);
    this.#bytes += subscriptionBytes(kind, name);
    this.#subscriptions.add(kind, name, this);
  }

  unsubscribe(kind: SubscriptionKind, name: ByteKey): void {
    if (!this.names[kind].delete(name)) return;
    this.#bytes -= subscriptionBytes(kind, name);
    this.#subscriptions.remove(kind, name, this);
  }

  unsubscribeAll(): void {
    for (const kind of ['channel', 'pattern', 'shard'] as const) {
      for (const name of this.names[kind]) this.unsubscribe(kind, name);
    }
  }

  onMessage([kind, channel, payload]: ChannelMessage, pattern: ByteKey | null): void {
    this.#target.sendPush(
      pattern === null
        ? [MESSAGE_TYPES[kind], channel, payload]
        : [MESSAGE_TYPES.pattern, bulk(pattern), channel, payload],
    );
  }

  onPatternTooSlow(): void {
    // The socket reports its closing only after the rest of the batch has been delivered.
    this.unsubscribeAll();
    this.#target.destroy();
  }
}
