/** The subscriptions of this node's clients. Loops over them are generators, for time slicing. */

import { newStepBudget, reusableGlob, type StepBudget } from '../../api/glob.js';
import type { ChannelMessage } from '../../api/reply.js';
import { type ByteKey, fromByteKey, toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { NameMap } from '../../common/map-key.js';
import type { Steps } from '../../common/steps.js';
import { type MemoryBudget, UserQuota } from '../../memory/budget.js';

/** Channels and shard channels are separate namespaces. Patterns match only the former. */
export type SubscriptionKind = ChannelMessage[0] | 'pattern';

/**
 * RESP2 tracking clients subscribe to this channel, often on every node, but their own node sends the
 * invalidations. These subscriptions are not announced, and a PUBLISH to the channel goes to all nodes.
 */
export const TRACKING_CHANNEL: ByteKey = '__redis__:invalidate';

export const isTrackingChannel = (kind: SubscriptionKind, name: ByteKey | Uint8Array): boolean =>
  kind === 'channel' &&
  name.length === TRACKING_CHANNEL.length &&
  (typeof name === 'string' ? name : toByteKey(name)) === TRACKING_CHANNEL;

/** Estimated memory of one user's subscriptions on one node. */
const MAX_USER_SUBSCRIPTION_BYTES = 256 * 1024 * 1024;
/** Glob steps that one user's patterns may take per message: several hundred milliseconds. */
export const MAX_USER_MATCH_STEPS = 64 * 1024 * 1024;
/** About a millisecond. Other work is counted in glob steps too. */
const STEPS_PER_YIELD = 200_000;
const SUBSCRIPTION_STEPS = 200;
const COPIED_BYTES_PER_STEP = 8;
/**
 * V8 hashes a string of 16 KiB or more by its length alone, so such names can be slow to look up.
 * Each of them ends its chunk.
 */
const CHUNK_BYTES = 16 * 1024;
const NAME_OVERHEAD_BYTES = 16;

/** Splits channel names or patterns into chunks that are small enough to process without yielding. */
export function* nameChunks<Name extends ByteKey | Uint8Array>(
  names: Iterable<Name>,
): Generator<Name[], void> {
  let chunk: Name[] = [];
  let bytes = 0;
  for (const name of names) {
    chunk.push(name);
    bytes += NAME_OVERHEAD_BYTES + name.length;
    if (bytes < CHUNK_BYTES) continue;
    yield chunk;
    [chunk, bytes] = [[], 0];
  }
  if (chunk.length > 0) yield chunk;
}

export interface Subscriber {
  readonly user: string;
  /** A closed subscriber gets no messages, but its subscriptions may not all be removed yet. */
  readonly isClosed: boolean;
  /**
   * @param pattern - The pattern that matched, or null for a subscription by name.
   * @returns False if the subscriber may not see this message.
   */
  onMessage(message: ChannelMessage, pattern: ByteKey | null): boolean;
  /** A message for it may have been lost between the nodes. */
  onMessageMissed(): void;
  /** One of its patterns, or those of its user together, exceeded the step budget for a message. */
  onPatternTooSlow(): void;
}

/** What to do with the subscribers of a message. */
type Action = 'send' | 'count' | 'close';

export class Subscriptions {
  readonly memory: UserQuota;
  readonly #subscribers: Record<SubscriptionKind, NameMap<Set<Subscriber>>> = {
    channel: new NameMap(),
    shard: new NameMap(),
    pattern: new NameMap(),
  };
  readonly #matchers = new NameMap<(channel: ByteKey, steps: StepBudget) => boolean>();
  #stepsSinceYield = 0;

  constructor(budget: MemoryBudget) {
    this.memory = new UserQuota(budget, 'pubsub', MAX_USER_SUBSCRIPTION_BYTES);
  }

  add(kind: SubscriptionKind, name: ByteKey, subscriber: Subscriber): void {
    const byName = this.#subscribers[kind];
    if (kind === 'pattern' && !byName.has(name))
      this.#matchers.set(name, reusableGlob(fromByteKey(name)));
    byName.set(name, (byName.get(name) ?? new Set<Subscriber>()).add(subscriber));
  }

  remove(kind: SubscriptionKind, name: ByteKey, subscriber: Subscriber): void {
    const subscribers = this.#subscribers[kind].get(name);
    if (!subscribers?.delete(subscriber) || subscribers.size > 0) return;
    this.#subscribers[kind].delete(name);
    if (kind === 'pattern') this.#matchers.delete(name);
  }

  /** Whether there is a subscription to anything but `TRACKING_CHANNEL`. */
  get needsAnnouncement(): boolean {
    const { channel, shard, pattern } = this.#subscribers;
    return channel.size + shard.size + pattern.size > (channel.has(TRACKING_CHANNEL) ? 1 : 0);
  }

  /** The channels or patterns that have subscribers. */
  byName(kind: SubscriptionKind): NameMap<ReadonlySet<Subscriber>> {
    return this.#subscribers[kind];
  }

  /** Closes the subscribers of everything but `TRACKING_CHANNEL`, whose messages come from this node. */
  *closeAll(): Steps {
    for (const kind of ['channel', 'shard', 'pattern'] as const) {
      for (const name of [...this.#subscribers[kind].keys()]) {
        if (isTrackingChannel(kind, name)) continue;
        for (const subscriber of [...(this.#subscribers[kind].get(name) ?? [])]) {
          subscriber.onMessageMissed();
          if (this.#shouldYield(SUBSCRIPTION_STEPS + name.length)) yield;
        }
      }
    }
  }

  /** Returns the number of deliveries of each message. A client gets one per matching subscription. */
  *deliver(messages: readonly ChannelMessage[], action: Action = 'send'): Steps<number[]> {
    const counts: number[] = [];
    for (const message of messages) {
      const [kind, channelBytes] = message;
      const channel = toByteKey(channelBytes);
      const subscribers = this.#subscribers[kind].get(channel);
      let count =
        subscribers === undefined ? 0 : yield* this.#send(message, null, subscribers, action);
      if (kind === 'channel' && this.#matchers.size > 0)
        count += yield* this.#deliverByPattern(message, channel, action);
      counts.push(count);
      if (channel.length >= CHUNK_BYTES) yield;
    }
    return counts;
  }

  *#deliverByPattern(message: ChannelMessage, channel: ByteKey, action: Action): Steps<number> {
    const stepsByUser = new Map<string, number>();
    let count = 0;
    // A copy, or a client that keeps resubscribing could prolong the loop forever.
    for (const pattern of [...this.#matchers.keys()]) {
      if (this.#shouldYield(SUBSCRIPTION_STEPS + pattern.length)) yield;
      const subscribers = this.#subscribers.pattern.get(pattern);
      const user = subscribers && findUserToCharge(subscribers, stepsByUser);
      if (subscribers === undefined || user === undefined) continue;
      const budget = newStepBudget();
      const maxSteps = budget.remaining;
      const isMatch = this.#matches(pattern, channel, budget);
      const steps = maxSteps - budget.remaining;
      stepsByUser.set(user, (stepsByUser.get(user) ?? 0) + steps);
      if (steps > maxSteps) for (const subscriber of subscribers) subscriber.onPatternTooSlow();
      if (isMatch) count += yield* this.#send(message, pattern, subscribers, action);
      if (this.#shouldYield(steps)) yield;
    }
    return count;
  }

  *#send(
    message: ChannelMessage,
    pattern: ByteKey | null,
    subscribers: ReadonlySet<Subscriber>,
    action: Action,
  ): Steps<number> {
    const steps = SUBSCRIPTION_STEPS + message[2].length / COPIED_BYTES_PER_STEP;
    let count = 0;
    // A client that unsubscribes meanwhile must get nothing, and one that resubscribes only one copy.
    for (const subscriber of [...subscribers]) {
      if (subscriber.isClosed || !subscribers.has(subscriber)) continue;
      if (action === 'close') subscriber.onMessageMissed();
      else if (action === 'count' || subscriber.onMessage(message, pattern)) count++;
      if (this.#shouldYield(steps)) yield;
    }
    return count;
  }

  #shouldYield(steps: number): boolean {
    this.#stepsSinceYield += steps;
    if (this.#stepsSinceYield < STEPS_PER_YIELD) return false;
    this.#stepsSinceYield = 0;
    return true;
  }

  /** Returns false, with a negative budget, if the budget runs out. */
  #matches(pattern: ByteKey, channel: ByteKey, budget: StepBudget): boolean {
    try {
      return this.#matchers.get(pattern)?.(channel, budget) === true;
    } catch (error) {
      if (error instanceof RkvError) return false;
      throw error;
    }
  }
}

/** Returns the user to charge for a pattern: the first with steps left. Drops the subscribers before it. */
function findUserToCharge(
  subscribers: ReadonlySet<Subscriber>,
  stepsByUser: ReadonlyMap<string, number>,
): string | undefined {
  for (const subscriber of subscribers) {
    if (subscriber.isClosed) continue;
    if ((stepsByUser.get(subscriber.user) ?? 0) < MAX_USER_MATCH_STEPS) return subscriber.user;
    subscriber.onPatternTooSlow();
  }
  return undefined;
}
