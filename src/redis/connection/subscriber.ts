/** One connection's pub/sub subscriptions. */

import { compiledGlobBytes } from '../../api/glob.js';
import { notifiedKey } from '../../api/keyspace-events.js';
import { MAX_REQUEST_BYTES } from '../../api/limits.js';
import { bulk, type ChannelMessage, type Reply } from '../../api/reply.js';
import {
  nameChunks,
  type Subscriber,
  type SubscriptionKind,
  type Subscriptions,
} from '../../cluster/pubsub/subscriptions.js';
import { type ByteKey, toByteKey } from '../../common/bytes.js';
import { NameSet } from '../../common/map-key.js';
import type { StepRunner, Steps } from '../../common/steps.js';
import { CommandError } from '../../kv/handler/errors.js';

const MESSAGE_TYPES = {
  channel: bulk('message'),
  shard: bulk('smessage'),
  pattern: bulk('pmessage'),
};
/** Approximate memory per subscription, excluding its name. */
const SUBSCRIPTION_OVERHEAD_BYTES = 128;

const CONNECTION_LIMIT = new CommandError(
  "ERR this connection's subscriptions exceed 16 MiB; use more connections",
  'LIMIT',
);
/** A smaller payload is copied for each subscriber, which is faster and takes little more memory. */
export const MIN_SHARED_BYTES = 512;

/** Copies of payloads. A payload is a view of a request, which a slow subscriber must not keep alive. */
const encodedPayloads = new WeakMap<Uint8Array, Buffer>();

/** Returns the payload as a RESP bulk string, which is the same buffer for all subscribers. */
function encodePayload(payload: Uint8Array): Buffer {
  let encoded = encodedPayloads.get(payload);
  if (encoded === undefined) {
    const header = `$${payload.length}\r\n`;
    encoded = Buffer.allocUnsafeSlow(header.length + payload.length + 2);
    encoded.set(payload, encoded.write(header, 'latin1'));
    encoded.write('\r\n', encoded.length - 2, 'latin1');
    encodedPayloads.set(payload, encoded);
  }
  return encoded;
}

const subscriptionBytes = (kind: SubscriptionKind, name: ByteKey | Uint8Array): number =>
  SUBSCRIPTION_OVERHEAD_BYTES + name.length + (kind === 'pattern' ? compiledGlobBytes(name) : 0);

export interface PushTarget {
  /**
   * Sends an out-of-band message, or disconnects a client that is too far behind.
   *
   * @param shared - A further item, already RESP-encoded, that other connections may send too.
   */
  sendPush(items: readonly Reply[], shared?: Buffer): void;
  /** Closes the connection immediately. */
  destroy(): void;
  /** Logs a rate-limited warning about this connection. */
  warn(message: string): void;
}

type Services = { readonly subscriptions: Subscriptions; readonly scheduler: StepRunner };

export class ClientSubscriber implements Subscriber {
  /** The user whose quota the subscriptions count against. */
  readonly user: string;
  readonly names: Record<SubscriptionKind, NameSet> = {
    channel: new NameSet(),
    shard: new NameSet(),
    pattern: new NameSet(),
  };
  isClosed = false;
  readonly #subscriptions: Subscriptions;
  readonly #scheduler: StepRunner;
  readonly #target: PushTarget;
  readonly #mayReadKey: (key: Uint8Array) => boolean;
  #bytes = 0;

  constructor(
    user: string,
    { subscriptions, scheduler }: Services,
    target: PushTarget,
    mayReadKey: (key: Uint8Array) => boolean,
  ) {
    this.#mayReadKey = mayReadKey;
    this.user = user;
    this.#subscriptions = subscriptions;
    this.#scheduler = scheduler;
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

  /**
   * Subscribes to all names in steps, or to none if they might not fit.
   *
   * @param onChunk - Called before each chunk of names. May throw to skip the rest.
   * @throws {CommandError} `LIMIT`.
   */
  *subscribe(
    kind: SubscriptionKind,
    names: readonly Uint8Array[],
    onChunk: (names: readonly Uint8Array[]) => void,
    confirm: (name: ByteKey) => void,
  ): Steps {
    let reserved = 0;
    for (const name of names) {
      reserved += subscriptionBytes(kind, name);
      if (this.#bytes + reserved > MAX_REQUEST_BYTES) throw CONNECTION_LIMIT;
    }
    if (!this.#subscriptions.memory.take(this.user, reserved)) {
      const limit = this.#subscriptions.memory.describeLimit();
      throw new CommandError(`ERR this user's subscriptions on this node exceed ${limit}`, 'LIMIT');
    }
    try {
      for (const chunk of nameChunks(names)) {
        if (this.isClosed) return;
        onChunk(chunk);
        for (const name of chunk.map(toByteKey)) {
          if (!this.names[kind].has(name)) {
            const bytes = subscriptionBytes(kind, name);
            reserved -= bytes;
            this.#bytes += bytes;
            this.names[kind].add(name);
            this.#subscriptions.add(kind, name, this);
          }
          confirm(name);
        }
        yield;
      }
    } finally {
      this.#subscriptions.memory.release(this.user, reserved);
    }
  }

  unsubscribe(kind: SubscriptionKind, name: ByteKey): void {
    if (!this.names[kind].delete(name)) return;
    const bytes = subscriptionBytes(kind, name);
    this.#bytes -= bytes;
    this.#subscriptions.memory.release(this.user, bytes);
    this.#subscriptions.remove(kind, name, this);
  }

  /** Stops delivery at once, and removes the subscriptions in the background. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    void this.#scheduler.runSteps(this.#unsubscribeAll());
  }

  *#unsubscribeAll(): Steps {
    for (const kind of ['channel', 'pattern', 'shard'] as const) {
      for (const chunk of nameChunks(this.names[kind])) {
        for (const name of chunk) this.unsubscribe(kind, name);
        yield;
      }
    }
  }

  onMessage([kind, channel, payload]: ChannelMessage, pattern: ByteKey | null): boolean {
    const key = kind === 'channel' ? notifiedKey(channel, payload) : null;
    if (key !== null && !this.#mayReadKey(key)) return false;
    const items: Reply[] =
      pattern === null
        ? [MESSAGE_TYPES[kind], channel]
        : [MESSAGE_TYPES.pattern, bulk(pattern), channel];
    const shared = payload.length < MIN_SHARED_BYTES ? undefined : encodePayload(payload);
    if (shared === undefined) items.push(payload);
    this.#target.sendPush(items, shared);
    return true;
  }

  onMessageMissed(): void {
    this.#disconnect('its subscriptions may have missed messages from another node');
  }

  onPatternTooSlow(): void {
    this.#disconnect("its user's channel patterns take too long to match");
  }

  #disconnect(reason: string): void {
    if (this.isClosed) return;
    // The socket reports its closing only after the rest of the batch has been delivered.
    this.close();
    this.#target.warn(`closed redis connection: ${reason}`);
    this.#target.destroy();
  }
}
