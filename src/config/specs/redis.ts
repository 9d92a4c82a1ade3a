/** Options for the Redis protocol server. */
import type { OptionSpec } from '../option-spec.js';

export const REDIS_OPTIONS = {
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
