/** Limits on client connections and requests. */
import type { OptionSpec } from '../option-spec.js';

export const CLIENT_OPTIONS = {
  maxConnections: {
    type: 'int',
    unit: 'count',
    min: 1,
    max: 1_000_000,
    default: 10_000,
    help: 'Maximum client connections per listener. Reduced if the open-file limit is too low.',
  },
  maxWaitingRequests: {
    type: 'int',
    unit: 'count',
    min: 16,
    max: 10_000_000,
    default: 65_536,
    help: 'Maximum queued requests per shard. Further requests are rejected as overloaded.',
  },
  requestTimeoutMs: {
    type: 'int',
    unit: 'ms',
    min: 10,
    max: 3_600_000,
    default: 5000,
    help: 'Timeout for requests that do not specify one.',
  },
} as const satisfies Record<string, OptionSpec>;
