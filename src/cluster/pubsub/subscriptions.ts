/** The subscriptions of this node's clients. */
import { type ByteKey, fromByteKey, toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { newStepBudget, reusableGlob, type StepBudget } from '../../common/glob.js';
import type { ChannelMessage } from '../../kv/txn/txn.js';

/** Channels and shard channels are separate namespaces. Patterns match only the former. */
export type SubscriptionKind = ChannelMessage[0] | 'pattern';

export interface Subscriber {
  /** @param pattern - The pattern that matched, or null for a subscription by name. */
  onMessage(message: ChannelMessage, pattern: ByteKey | null): void;
  /** The subscriber's patterns together exceeded the step budget for one message. */
  onPatternTooSlow(): void;
}

export class Subscriptions {
  readonly #subscribers: Record<SubscriptionKind, Map<ByteKey, Set<Subscriber>>> = {
    channel: new Map(),
    shard: new Map(),
    pattern: new Map(),
  };
  readonly #matchers = new Map<ByteKey, (channel: ByteKey, steps: StepBudget) => boolean>();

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

  /** The channels or patterns that have subscribers. */
  byName(kind: SubscriptionKind): ReadonlyMap<ByteKey, ReadonlySet<Subscriber>> {
    return this.#subscribers[kind];
  }

  /** Returns the number of deliveries. A client gets one per matching subscription. */
  deliver(message: ChannelMessage): number {
    const [kind, channelBytes] = message;
    const channel = toByteKey(channelBytes);
    let deliveries = 0;
    for (const subscriber of this.#subscribers[kind].get(channel) ?? []) {
      subscriber.onMessage(message, null);
      deliveries++;
    }
    if (kind === 'shard') return deliveries;
    const stepsUsed = new Map<Subscriber, number>();
    for (const [pattern, subscribers] of this.#subscribers.pattern) {
      const budget = newStepBudget();
      const maxSteps = budget.remaining;
      const isMatch = this.#matches(pattern, channel, budget);
      for (const subscriber of subscribers) {
        const steps = (stepsUsed.get(subscriber) ?? 0) + maxSteps - budget.remaining;
        stepsUsed.set(subscriber, steps);
        if (steps > maxSteps) subscriber.onPatternTooSlow();
        else if (isMatch) {
          subscriber.onMessage(message, pattern);
          deliveries++;
        }
      }
    }
    return deliveries;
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
