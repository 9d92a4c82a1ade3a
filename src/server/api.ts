/** What the HTTP and gRPC servers share: the node's services and the classification of errors. */

import type { ErrorCode, RkvError } from '../api/errors.js';
import type { Clock } from '../common/clock.js';
import type { TlsTerminator } from '../common/listener.js';
import type { Logger } from '../common/logging/logger.js';
import type { ApiMetrics } from '../common/metrics.js';
import type { Admin } from './admin.js';
import type { AccessControl } from './auth/access-control.js';
import type { ClientMemory } from './client-pool.js';
import type { KvService } from './kv-service.js';
import type { RequestScheduler } from './scheduler.js';
import type { WatchApi } from './watch-api.js';

export interface ApiDeps {
  /** host:port. Port 0 selects a free port. */
  readonly listen: string;
  /** Absent for a plaintext port. */
  readonly terminateTls?: TlsTerminator;
  readonly clock: Clock;
  readonly kv: KvService;
  readonly watches: WatchApi;
  readonly admin: Admin;
  readonly auth: AccessControl;
  readonly scheduler: RequestScheduler;
  readonly clientMemory: ClientMemory;
  readonly logger: Logger;
  readonly metrics: ApiMetrics;
  /** Whether this node reaches a majority of the nodes and knows a leader for every shard. */
  readonly isReady: () => boolean;
}

/** Records a finished key-value request. A missing key or an unmet condition is not an error. */
export function recordRequest(metrics: ApiMetrics, outcome: string, elapsedMs: number): void {
  metrics.observe(elapsedMs);
  if (outcome !== 'OK' && outcome !== 'NOT_FOUND' && outcome !== 'CONDITION_FALSE') {
    metrics.countError(outcome);
  }
}

/** An HTTP status code and the name of the matching gRPC status. */
const STATUSES = {
  invalid: { http: 400, grpc: 'INVALID_ARGUMENT' },
  unauthenticated: { http: 401, grpc: 'UNAUTHENTICATED' },
  forbidden: { http: 403, grpc: 'PERMISSION_DENIED' },
  notFound: { http: 404, grpc: 'NOT_FOUND' },
  conflict: { http: 409, grpc: 'FAILED_PRECONDITION' },
  gone: { http: 410, grpc: 'OUT_OF_RANGE' },
  conditionFalse: { http: 412, grpc: 'FAILED_PRECONDITION' },
  tooLarge: { http: 413, grpc: 'INVALID_ARGUMENT' },
  internal: { http: 500, grpc: 'INTERNAL' },
  corrupt: { http: 500, grpc: 'DATA_LOSS' },
  unavailable: { http: 503, grpc: 'UNAVAILABLE' },
  exhausted: { http: 503, grpc: 'RESOURCE_EXHAUSTED' },
  readTimeout: { http: 503, grpc: 'DEADLINE_EXCEEDED' },
  outcomeUnknown: { http: 504, grpc: 'DEADLINE_EXCEEDED' },
} as const;

type ApiStatus = (typeof STATUSES)[keyof typeof STATUSES];

/** Codes whose status does not follow from their kind. */
const STATUS_BY_CODE: Partial<Record<ErrorCode, ApiStatus>> = {
  UNAUTHENTICATED: STATUSES.unauthenticated,
  NOT_ALLOWED: STATUSES.forbidden,
  NOT_FOUND: STATUSES.notFound,
  CONDITION_FALSE: STATUSES.conditionFalse,
  LIMIT: STATUSES.tooLarge,
  TOO_LARGE: STATUSES.tooLarge,
  REPLY_TOO_LARGE: STATUSES.tooLarge,
  WATCH_TOKEN_EXPIRED: STATUSES.gone,
  WATCH_LAGGED: STATUSES.gone,
  CORRUPT: STATUSES.corrupt,
  EXPIRED: STATUSES.unavailable,
  RESTORING: STATUSES.unavailable,
  OVERLOADED: STATUSES.exhausted,
  FULL: STATUSES.exhausted,
  TIMEOUT: STATUSES.readTimeout,
};

const STATUS_BY_KIND = {
  usage: STATUSES.invalid,
  refused: STATUSES.conflict,
  unknown: STATUSES.outcomeUnknown,
  fatal: STATUSES.internal,
};

/** Returns the HTTP and gRPC status that report an error. */
export const apiStatus = ({ code, kind, retryable }: RkvError): ApiStatus =>
  STATUS_BY_CODE[code] ?? (retryable ? STATUSES.unavailable : STATUS_BY_KIND[kind]);
