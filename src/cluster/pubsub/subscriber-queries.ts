/** Counts and lists the subscriptions of all nodes, for PUBSUB and for a PUBLISH in a script. */

import { newStepBudget, reusableGlob } from '../../api/glob.js';
import { MAX_REPLY_BYTES, MAX_REPLY_ELEMENTS } from '../../api/limits.js';
import type { ByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { NameSet } from '../../common/map-key.js';
import type { StepRunner, Steps } from '../../common/steps.js';
import { CommandError } from '../../kv/handler/errors.js';
import type { ChannelId } from '../../kv/handler/source.js';
import type { NodeId } from '../../shard/ids.js';
import type { Messenger, RemoteCall } from '../peers/messenger.js';
import { channelName, emptyMessage, sumColumn } from './channels.js';
import type { SubscriberPresence } from './presence.js';
import {
  isTrackingChannel,
  MAX_USER_MATCH_STEPS,
  nameChunks,
  type SubscriptionKind,
  type Subscriptions,
} from './subscriptions.js';

/** A script holds its locks while it waits for the number of receivers. */
const RECEIVERS_TIMEOUT_MS = 500;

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

const isExact = (id: ChannelId): boolean => id.startsWith('exact');

export class SubscriberQueries {
  readonly #node: NodeId;
  readonly #subscriptions: Subscriptions;
  readonly #presence: SubscriberPresence;
  readonly #scheduler: StepRunner;
  readonly #count: RemoteCall<CountRequest, number[]>;
  readonly #countReceivers: RemoteCall<readonly ChannelId[], number[]>;
  readonly #list: RemoteCall<ListRequest, Listing>;
  #lastListing: Promise<unknown> = Promise.resolve();

  constructor(
    messenger: Messenger,
    subscriptions: Subscriptions,
    presence: SubscriberPresence,
    scheduler: StepRunner,
  ) {
    this.#node = messenger.node;
    this.#subscriptions = subscriptions;
    this.#presence = presence;
    this.#scheduler = scheduler;
    this.#count = messenger.define('countSubscribers', 'binary', ([kind, names]: CountRequest) =>
      names.map((name) => subscriptions.byName(kind).get(name)?.size ?? 0),
    );
    this.#countReceivers = messenger.define(
      'countReceivers',
      'binary',
      (channels: readonly ChannelId[]) =>
        scheduler.runSteps(subscriptions.deliver(channels.map(emptyMessage), 'count')),
    );
    this.#list = messenger.define('listSubscriptions', 'binary', (request: ListRequest) =>
      scheduler.runSteps(this.#listLocally(request)),
    );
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

  #nodes(scope: Scope, coversTracking: boolean): NodeId[] {
    return scope === 'node' ? [this.#node] : this.#presence.nodesToAsk(coversTracking);
  }

  *#listLocally([kind, pattern]: ListRequest): Steps<Listing> {
    const matches = pattern === null ? () => true : reusableGlob(pattern);
    const found: ByteKey[] = [];
    let bytes = 0;
    let stepsLeft = MAX_USER_MATCH_STEPS;
    for (const chunk of nameChunks([...this.#subscriptions.byName(kind).keys()])) {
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
}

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
