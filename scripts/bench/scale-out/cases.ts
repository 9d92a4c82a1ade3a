/** The combinations of clients, keys and cluster sizes that `scale-out` measures. */
import type { WebMix } from '../web-mix.js';
import { CLIENT_KINDS, type ClientKind, SHARED_CONNECTIONS } from './clients.js';
import { type Layout, MAX_NODES } from './limited-cluster.js';

/** Default clusters, whose shards the balancer chooses. */
export const SIZES: readonly Layout[] = [3, 5, MAX_NODES].map((nodes) => ({
  name: `${nodes} nodes`,
  nodes,
}));

/** Each node leads one shard, so an MGET needs several nodes. */
const NINE_SHARDS: Layout = { name: '9 shards', nodes: MAX_NODES, args: ['--shards', '9'] };

/** Stands for a data set that had to be split for its size. */
const THREE_SHARDS: Layout = { name: '3 shards', nodes: MAX_NODES, args: ['--shards', '3'] };

/** What the balancer avoids: several shards on the same nodes. */
const SPLIT_IN_PLACE: Layout = { name: 'split in place', nodes: 3, args: ['--shards', '3'] };

export interface Workload {
  readonly name: string;
  readonly clients: ClientKind;
  readonly mix: WebMix;
  readonly layouts: readonly Layout[];
}

const MIXES: Readonly<Record<string, WebMix>> = {
  uniform: { mgetPercent: 0 },
  Zipfian: { mgetPercent: 0, distribution: 'zipf' },
  'with MGET': {},
  'reads only': { mgetPercent: 0, isReadOnly: true },
};
const POPULAR_KEY: WebMix = { mgetPercent: 0, popularKeyPercent: 5 };

export const WORKLOADS: readonly Workload[] = CLIENT_KINDS.flatMap((clients) => {
  // Only the pipelines of shared connections lock the keys that they read.
  const isShared = clients === SHARED_CONNECTIONS;
  const mixes = isShared ? { ...MIXES, 'popular key': POPULAR_KEY } : MIXES;
  const layouts = isShared ? [...SIZES, THREE_SHARDS] : [...SIZES, SPLIT_IN_PLACE];
  return Object.entries(mixes).map(([keys, mix]) => ({
    name: `${clients.name}, ${keys}`,
    clients,
    mix,
    layouts: clients.name === 'Slot-aware' ? [...layouts, NINE_SHARDS] : layouts,
  }));
});

export const caseName = (workload: Workload, layout: Layout): string =>
  `${workload.name}, ${layout.name}`;
