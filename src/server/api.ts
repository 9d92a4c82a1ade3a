/** What the HTTP and gRPC servers share: the node's services and the classification of errors. */

import type { status } from '@grpc/grpc-js';
import type { Clock } from '../common/clock.js';
import type { ErrorCode, ErrorKind, RkvError } from '../common/errors.js';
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
  /** Whether this node reaches a quorum, and knows the cluster time and a leader for every shard. */
  readonly isReady: () => boolean;
}

/** Records a finished key-value request. A missing key or an unmet condition is not an error. */
export function recordRequest(
  metrics: ApiMetrics,
  name: string,
  outcome: string,
  elapsedMs: number,
): void {
  metrics.observe(elapsedMs);
  metrics.countCommand(name, elapsedMs);
  if (outcome !== 'OK' && outcome !== 'NOT_FOUND' && outcome !== 'CONDITION_FALSE') {
    metrics.countError(outcome);
  }
}

/** An HTTP status code and the name of the matching gRPC status. */
interface ApiStatus {
  readonly http: number;
  readonly grpc: keyof typeof status;
}

const UNAVAILABLE: ApiStatus = { http: 503, grpc: 'UNAVAILABLE' };

/** Codes whose status does not follow from their kind. */
const STATUS_BY_CODE: Partial<Record<ErrorCode, ApiStatus>> = {
  UNAUTHENTICATED: { http: 401, grpc: 'UNAUTHENTICATED' },
  NOT_ALLOWED: { http: 403, grpc: 'PERMISSION_DENIED' },
  NOT_FOUND: { http: 404, grpc: 'NOT_FOUND' },
  CONDITION_FALSE: { http: 412, grpc: 'FAILED_PRECONDITION' },
  LIMIT: { http: 413, grpc: 'INVALID_ARGUMENT' },
  TOO_LARGE: { http: 413, grpc: 'INVALID_ARGUMENT' },
  REPLY_TOO_LARGE: { http: 413, grpc: 'INVALID_ARGUMENT' },
  WATCH_TOKEN_EXPIRED: { http: 410, grpc: 'OUT_OF_RANGE' },
  WATCH_LAGGED: { http: 410, grpc: 'OUT_OF_RANGE' },
  CORRUPT: { http: 500, grpc: 'DATA_LOSS' },
  EXPIRED: UNAVAILABLE,
  RESTORING: UNAVAILABLE,
  OVERLOADED: { http: 503, grpc: 'RESOURCE_EXHAUSTED' },
  FULL: { http: 503, grpc: 'RESOURCE_EXHAUSTED' },
  TIMEOUT: { http: 503, grpc: 'DEADLINE_EXCEEDED' },
};

const STATUS_BY_KIND: Record<ErrorKind, ApiStatus> = {
  usage: { http: 400, grpc: 'INVALID_ARGUMENT' },
  refused: { http: 409, grpc: 'FAILED_PRECONDITION' },
  unknown: { http: 504, grpc: 'DEADLINE_EXCEEDED' },
  fatal: { http: 500, grpc: 'INTERNAL' },
};

/** Returns the HTTP and gRPC status that report an error. */
export const apiStatus = ({ code, kind, retryable }: RkvError): ApiStatus =>
  STATUS_BY_CODE[code] ?? (retryable ? UNAVAILABLE : STATUS_BY_KIND[kind]);
