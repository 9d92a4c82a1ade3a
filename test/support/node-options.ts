import { defaultOptions } from '../../src/config/options.js';
import type { NodeOptions } from '../../src/node/types.js';

/** Options for a single-node cluster with four shards on free ports. */
export const soloNodeOptions = (dataDir: string): NodeOptions => ({
  options: defaultOptions({
    dataDir,
    shards: 4,
    listenGrpc: '127.0.0.1:0',
    listenPeer: '127.0.0.1:0',
    listenHttp: '127.0.0.1:0',
    listenRedis: '127.0.0.1:0',
    listenRedisCluster: 'off',
    listenSentinel: 'off',
    diskReserveBytes: 4 * 1024 * 1024,
  }),
  bootstrap: null,
  join: null,
  labels: {},
});
