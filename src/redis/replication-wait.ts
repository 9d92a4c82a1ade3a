/**
 * Runs WAIT on the client's node. Writes carry no log position. Instead, the leader of each written
 * shard picks an index that covers all acknowledged writes, and reports as its followers sync it.
 * For a cross-shard write that index covers the intent, which holds the data.
 */

import type { Reply } from '../api/reply.js';
import type { ClusterContext } from '../cluster/context.js';
import type { Messenger, RemoteCall } from '../cluster/peers/messenger.js';
import type { Routing, ShardRoute } from '../cluster/router/routing-table.js';
import { sleep } from '../common/clock.js';
import { Semaphore } from '../common/semaphore.js';
import type { MonoMs } from '../common/time.js';
import { ACK_POLL_MS, type AckQuery, type AckReport } from '../raftstore/follower-acks.js';
import type { GroupId, LogIndex } from '../shard/ids.js';
import { quorumFollowers } from './discovery/topology.js';

/** The delay before asking again for a shard whose leader did not answer. */
const RETRY_MS = 25;
/** Keeps clients that wait for a stalled follower from using up the calls that forwarded requests need. */
export const POLLS_PER_SHARD = { permits: 64, maxWaiters: 16_384 };

/** Resolves with null if the shard's leader is unknown or does not answer. */
type AskLeader = (query: AckQuery) => Promise<AckReport | null>;

interface ShardProgress {
  /** Null while the routing table lacks the buckets. */
  readonly route: ShardRoute | null;
  readonly buckets: number[];
  synced: number;
}

/** One blocked WAIT. */
export class ReplicationWait {
  readonly isBlocked = true;
  /** Resolves with null, or with the argument of `cancel`. */
  readonly result: Promise<Reply>;
  readonly #routing: Routing;
  readonly #askLeader: AskLeader;
  readonly #shards = new Set<ShardProgress>();
  /** Falls to the number of followers that the worst shard can reach. */
  #wanted: number;
  /** Null once the wait has ended. */
  #finish: ((reply: Reply) => void) | null = null;

  constructor(routing: Routing, askLeader: AskLeader, { buckets, wanted, timeoutMs }: WaitGoal) {
    this.#routing = routing;
    this.#askLeader = askLeader;
    this.#wanted = wanted;
    const timer = timeoutMs > 0 ? routing.clock.after(timeoutMs, () => this.cancel(null)) : null;
    this.result = new Promise((resolve) => {
      this.#finish = (reply) => {
        timer?.cancel();
        resolve(reply);
      };
    });
    this.#track(buckets);
  }

  /** The number of followers known to have synced the writes, in the shard that has the fewest. */
  get synced(): number {
    return Math.min(...Array.from(this.#shards, ({ synced }) => synced));
  }

  /** Whether every follower has the writes, so that a later WAIT need not ask about them. */
  get isFullyReplicated(): boolean {
    return [...this.#shards].every(
      ({ route, synced }) => route && synced >= route.nodes.length - 1,
    );
  }

  cancel(reply: Reply): void {
    this.#finish?.(reply);
    this.#finish = null;
  }

  #track(buckets: readonly number[]): void {
    const byRoute = new Map<ShardRoute | null, ShardProgress>();
    for (const bucket of buckets) {
      const route = this.#routing.route(bucket);
      const synced = quorumFollowers(route?.nodes ?? []);
      const shard = byRoute.get(route) ?? { route, buckets: [], synced };
      shard.buckets.push(bucket);
      byRoute.set(route, shard);
    }
    for (const shard of byRoute.values()) this.#shards.add(shard);
    for (const shard of byRoute.values()) void this.#follow(shard);
  }

  async #follow(shard: ShardProgress): Promise<void> {
    const routing = this.#routing;
    let index: LogIndex | null = null;
    while (this.#finish !== null && shard.synced < this.#wanted) {
      const route = routing.route(shard.buckets[0] as number);
      // After a split or merge, the buckets belong to other logs.
      if (route?.group !== shard.route?.group || route?.rangeEpoch !== shard.route?.rangeEpoch) {
        this.#shards.delete(shard);
        this.#track(shard.buckets);
        return;
      }
      const report: AckReport | null =
        route &&
        (await this.#askLeader({
          group: route.group,
          rangeEpoch: route.rangeEpoch,
          index,
          known: shard.synced,
        }));
      index = report?.index ?? index;
      shard.synced = Math.max(shard.synced, report?.synced ?? 0);
      const reachable = report?.live ?? this.#reachableWithoutReport(route);
      this.#wanted = Math.min(this.#wanted, Math.max(shard.synced, reachable));
      if (report === null && shard.synced < this.#wanted) await sleep(routing.clock, RETRY_MS);
    }
    if (this.synced >= this.#wanted) this.cancel(null);
  }

  /** The count that a later report could bring, by this node's view of the voters. */
  #reachableWithoutReport(route: ShardRoute | null): number {
    return route === null ? 0 : route.nodes.filter(this.#routing.alive).length - 1;
  }
}

interface WaitGoal {
  /** At least one. */
  readonly buckets: readonly number[];
  /** A number of followers. */
  readonly wanted: number;
  /** 0 means no limit. */
  readonly timeoutMs: number;
}

export type StartReplicationWait = (goal: WaitGoal) => ReplicationWait;

/** Serves the queries of other nodes, and returns the function that starts a wait on this one. */
export function defineReplicationWait(
  { raftStore, options, clock }: ClusterContext,
  messenger: Messenger,
  routing: Routing,
): StartReplicationWait {
  const call: RemoteCall<AckQuery, AckReport | null> = messenger.define(
    'followerAcks',
    'json',
    (query: AckQuery) => raftStore.followerAcks.poll(query),
  );
  const askLeader: AskLeader = async (query) => {
    const leader = routing.leader(query.group);
    if (leader === null || !routing.alive(leader)) return null;
    return (await call(leader, query, ACK_POLL_MS + options.electionMs)) ?? null;
  };
  const pollsByShard = new Map<GroupId, Semaphore>();
  /**
   * Equal queries share a call, but only until it is sent: a call that is already running may have
   * chosen its index before the client's write.
   */
  const unsent = new Map<string, ((report: Promise<AckReport | null> | null) => void)[]>();
  const askInTurn: AskLeader = (query) =>
    new Promise((resolve) => {
      const key = JSON.stringify(query);
      const callers = unsent.get(key) ?? [];
      callers.push(resolve);
      if (callers.length > 1) return;
      unsent.set(key, callers);
      const answer = (report: Promise<AckReport | null> | null): void => {
        unsent.delete(key);
        for (const caller of callers) caller(report);
      };
      const polls =
        pollsByShard.get(query.group) ?? new Semaphore(() => clock.monotonic(), POLLS_PER_SHARD);
      pollsByShard.set(query.group, polls);
      const isAccepted = polls.acquire({
        // The deadline also drops the queries of waits that have ended.
        deadline: (clock.monotonic() + options.electionMs) as MonoMs,
        onAcquired: () => answer(askLeader(query).finally(() => polls.release())),
        onRejected: () => answer(null),
      });
      if (!isAccepted) answer(null);
    });
  return (goal) => new ReplicationWait(routing, askInTurn, goal);
}
