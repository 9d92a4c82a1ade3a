/** A router over two fake shards whose responses the test controls. */

import {
  type Command,
  LINEARIZABLE,
  type ReadMode,
  type RequestId,
} from '../../../src/api/request.js';
import { RebalanceGrace } from '../../../src/cluster/router/rebalance-grace.js';
import { ShardRouter } from '../../../src/cluster/router/router.js';
import type { Routing } from '../../../src/cluster/router/routing-table.js';
import type { Routed, RoutedResponse } from '../../../src/cluster/router/types.js';
import { LongCommands } from '../../../src/cluster/txn/long/long-commands.js';
import { systemClock } from '../../../src/common/clock.js';
import { CommitMetrics } from '../../../src/common/metrics.js';
import type { EpochMs, MonoMs } from '../../../src/common/time.js';
import { defaultOptions } from '../../../src/config/options.js';
import { SHORT_BUDGET } from '../../../src/kv/handler/budget.js';
import type { ShardWork } from '../../../src/kv/operation.js';
import { toRequest } from '../../../src/kv/request.js';
import type { ForwardRequest, RouteResult } from '../../../src/kv/routing.js';
import { MemoryBudget } from '../../../src/memory/budget.js';
import type { ShardResult } from '../../../src/raftstore/replica/types.js';
import { RequestScheduler } from '../../../src/server/scheduler.js';
import type { GroupId, NodeId } from '../../../src/shard/ids.js';
import { epoch, groupId, nodeId } from '../../../src/shard/ids.js';
import { InlineWorker } from '../../support/inline-worker.js';
import { manualClock } from '../../support/manual-clock.js';

export const localNode = nodeId(1);
export const ok = {
  kind: 'reply',
  reply: 1,
} as const satisfies RouteResult;

function formatArgs(work: ShardWork): string {
  if (work.kind !== 'command') return work.kind;
  const { args, buckets } = work;
  return buckets === undefined ? args.join(' ') : `buckets ${buckets.first}-${buckets.last}`;
}

/** Two shards of 128 buckets; this node holds a replica of the first. */
export function setup() {
  const clock = manualClock();
  const state = {
    leaders: new Map<GroupId, NodeId>([
      [groupId(1), localNode],
      [groupId(2), nodeId(2)],
    ]),
    /** Below 15, a flush and DBSIZE are plain commands that go to each shard. */
    clusterVersion: Infinity,
    localLeads: true,
    localReadable: true,
    local: [] as {
      requestId: RequestId | null;
      work: ShardWork;
      argText: string;
      waitUntil?: MonoMs | undefined;
      done: (response: ShardResult) => void;
    }[],
    forwarded: [] as {
      node: NodeId;
      forward: ForwardRequest;
      done: (response: RouteResult) => void;
    }[],
    change: (): void => undefined,
    /** Buckets from here to 127 have been split off to shard 3. */
    splitAt: 128,
    /** Shard 2 has been merged into shard 1. */
    merged: false,
  };
  const bucketGroup = (bucket: number): number => {
    if (bucket >= 128) return state.merged ? 1 : 2;
    return bucket < state.splitAt ? 1 : 3;
  };
  const route = (bucket: number) => ({
    group: groupId(bucketGroup(bucket)),
    range: { first: 0, last: 255 },
    rangeEpoch: epoch(state.merged ? 3 : state.splitAt < 128 && bucket < 128 ? 2 : 1),
    nodes: [1, 2, 3].map(nodeId),
  });
  let session = 0;
  const deps: Routing = {
    node: localNode,
    clock,
    clusterNow: () => (5 + clock.monotonic()) as EpochMs,
    metrics: new CommitMetrics(),
    grace: new RebalanceGrace(clock, { requestTimeoutMs: 1000 }, (bucket) => route(bucket).group),
    pageBytes: 1024,
    wallOffsetMs: () => 0,
    keyspaceEvents: () => 0,
    clusterVersion: () => state.clusterVersion,
    route,
    firstBuckets: () => {
      if (state.merged) return [0];
      return state.splitAt < 128 ? [0, state.splitAt, 128] : [0, 128];
    },
    leader: (group) => state.leaders.get(group) ?? null,
    budget: SHORT_BUDGET,
    maxBusyMs: () => 10_000,
    alive: () => true,
    isSlow: () => false,
    isIsolated: () => false,
    missingClocks: () => 0,
    usesLeases: () => false,
    isolatedMs: () => 0,
    local: (group) =>
      group !== 1
        ? null
        : {
            isLeader: state.localLeads,
            quarantined: false,
            stopped: false,
            findPage: () => null,
            lockNow: () => null,
            readNow: () => null,
            write: ({ work, requestId, done }) =>
              void state.local.push({ requestId, work, argText: formatArgs(work), done }),
            read: ({ work, waitUntil, done }) =>
              void state.local.push({
                requestId: null,
                work,
                argText: formatArgs(work),
                waitUntil,
                done,
              }),
          },
    isReadable: (group) => group === 1 && state.localReadable,
    forward: (node, forward, _timeout, done) => void state.forwarded.push({ node, forward, done }),
    onChange: (listener) => {
      state.change = listener;
    },
    newSession: () => String(++session).padStart(16, '0'),
  };
  const router = new ShardRouter({
    routing: deps,
    flushMarks: { isNeeded: false, waitForMark: async () => false },
    scriptLog: () => undefined,
    pubsub: {
      publish: async () => 0,
      queries: { countReceivers: async () => [] },
      isCutOffFromSubscribers: () => false,
    },
    scheduler: new RequestScheduler(systemClock),
    runCommand: async (work) => work(),
    longCommands: new LongCommands(
      clock,
      defaultOptions(),
      () => new InlineWorker(),
      new MemoryBudget(),
      async () => null,
    ),
  });
  const responses: RoutedResponse[] = [];
  const run = (
    name: string,
    args: readonly (string | Uint8Array)[],
    read: ReadMode = LINEARIZABLE,
    timeoutMs = 1000,
    {
      buckets,
      user,
      requester,
    }: Pick<Command, 'buckets'> & Pick<Routed, 'user' | 'requester'> = {},
  ) =>
    router.execute(
      {
        work: toRequest({ name, database: 0, args: args.map((arg) => Buffer.from(arg)), buckets }),
        requestId: null,
        read,
        deadline: (clock.monotonic() + timeoutMs) as MonoMs,
        user,
        requester,
      },
      (response) => responses.push(response),
    );
  return { clock, state, router, run, responses, grace: deps.grace };
}
