/** Options for the Redis protocol server. */
import { MAX_VALUE_BYTES } from '../../common/limits.js';
import type { OptionSpec } from '../option-spec.js';

const MIB = 1024 * 1024;
const GIB = 1024 * MIB;

export const REDIS_OPTIONS = {
  redisRequestBytes: {
    type: 'int',
    unit: 'bytes',
    min: 16 * MIB,
    max: 1000 * MIB,
    default: 256 * MIB,
    help: 'Maximum size of a Redis command or MULTI block. It may have one argument per 64 bytes of this.',
  },
  redisInputBytes: {
    type: 'int',
    unit: 'bytes',
    min: MIB,
    max: GIB,
    default: 64 * MIB,
    help: 'Buffer this many bytes of requests from a Redis client that is not reading replies.',
  },
  redisOutputBytes: {
    type: 'int',
    unit: 'bytes',
    // Up to 16 of the largest values can be pending before their sizes are known.
    min: 16 * MAX_VALUE_BYTES,
    max: 16 * GIB,
    default: 256 * MIB,
    help: 'Close a Redis connection whose output buffer exceeds this size. A single reply may be larger while the client keeps reading.',
  },
  redisBufferBytes: {
    type: 'int',
    unit: 'bytes',
    min: 64 * MIB,
    max: 64 * GIB,
    default: GIB,
    help: 'Memory for the requests and replies of all Redis connections. Above it, the largest connections of the user that holds the most are closed.',
  },
  redisStaleReadMs: {
    type: 'int',
    unit: 'ms',
    min: 0,
    max: 3_600_000,
    default: 1000,
    help: 'Maximum staleness of reads on a Redis connection in READONLY mode.',
  },
  sentinelMasterName: {
    type: 'text',
    default: 'mymaster',
    help: 'The master name that Redis Sentinel clients ask for. Use the same value on every node.',
  },
  notifyKeyspaceEvents: {
    type: 'text',
    default: null,
    help: 'Redis keyspace notifications to send, such as KEA. Unset: none. Use the same value on every node. CONFIG SET overrides it permanently.',
  },
  enableDebugCommand: {
    type: 'bool',
    default: false,
    help: 'Enable the Redis DEBUG command. For testing only.',
  },
  requirepass: {
    type: 'text',
    default: null,
    hidden: true,
    help: 'Replaced by adminPasswordFile. The node refuses to start if this is set.',
  },
} as const satisfies Record<string, OptionSpec>;
