/** Implements the unary RPCs of proto/admin.proto. */
import {
  type handleUnaryCall,
  Metadata,
  type MethodDefinition,
  type ServerUnaryCall,
  type ServiceDefinition,
  status,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { parseBalanceRequest } from '../../common/balance.js';
import { type ErrorCode, RkvError, toRkvError } from '../../common/errors.js';
import { parseStartJobRequest } from '../../common/jobs.js';
import { MAX_KEY_BYTES } from '../../common/limits.js';
import {
  ADMIN_METHODS,
  type Codec,
  ERROR_TRAILER,
  type UnaryMethod,
} from '../../rpc/codec/client/admin.js';
import { encodeError } from '../../rpc/codec/client/error.js';
import type { Admin, JobsAdmin } from '../ports.js';
import type { GrpcDoorLimits } from './types.js';

/** Status codes for generic gRPC clients. The rkv client reads the error trailer instead. */
const STATUS_OF: Partial<Record<ErrorCode, status>> = {
  USAGE: status.INVALID_ARGUMENT,
  SYNTAX: status.INVALID_ARGUMENT,
  LIMIT: status.INVALID_ARGUMENT,
  UNKNOWN_COMMAND: status.UNIMPLEMENTED,
  NOT_FOUND: status.NOT_FOUND,
  NOT_ALLOWED: status.PERMISSION_DENIED,
  CONFLICT: status.FAILED_PRECONDITION,
  TIMEOUT: status.DEADLINE_EXCEEDED,
  OUTCOME_UNKNOWN: status.DEADLINE_EXCEEDED,
  OVERLOADED: status.RESOURCE_EXHAUSTED,
  INTERNAL: status.INTERNAL,
  CORRUPT: status.DATA_LOSS,
};

function statusOf(error: RkvError): {
  code: status;
  details: string;
  metadata: Metadata;
} {
  const metadata = new Metadata();
  metadata.set(ERROR_TRAILER, encodeError(error));
  return { code: STATUS_OF[error.code] ?? status.UNAVAILABLE, details: error.code, metadata };
}

/**
 * Leaves decoding to the handler. Otherwise gRPC would fail a malformed or null request with its
 * own status and no error trailer.
 */
function definitionOf<Response>(
  call: UnaryMethod<unknown, Response>,
): MethodDefinition<Buffer, Response> {
  return {
    path: call.path,
    requestStream: false,
    responseStream: false,
    requestSerialize: (bytes) => bytes,
    requestDeserialize: (bytes) => bytes,
    responseSerialize: call.response.encode,
    responseDeserialize: (bytes) => call.response.decode(bytes),
  };
}

function read<Request>(codec: Codec<Request>, bytes: Buffer): Request {
  try {
    return codec.decode(bytes);
  } catch (cause) {
    throw new RkvError('USAGE', 'cannot decode the request; check it against proto/admin.proto', {
      cause,
    });
  }
}

function handlerOf<Request, Response>(
  { request }: UnaryMethod<Request, Response>,
  run: (request: Request) => Promise<Response>,
): handleUnaryCall<Buffer, Response> {
  const answer = async (bytes: Buffer): Promise<Response> => run(read(request, bytes));
  return (call: ServerUnaryCall<Buffer, Response>, callback) => {
    answer(call.request).then(
      (response) => callback(null, response),
      (thrown) => callback(statusOf(toRkvError(thrown))),
    );
  };
}

export const ADMIN_SERVICE: ServiceDefinition = {
  status: definitionOf(ADMIN_METHODS.status),
  transferLeader: definitionOf(ADMIN_METHODS.transferLeader),
  probe: definitionOf(ADMIN_METHODS.probe),
  options: definitionOf(ADMIN_METHODS.options),
  startJob: definitionOf(ADMIN_METHODS.startJob),
  cancelJob: definitionOf(ADMIN_METHODS.cancelJob),
  watchJob: definitionOf(ADMIN_METHODS.watchJob),
  listJobs: definitionOf(ADMIN_METHODS.listJobs),
  balance: definitionOf(ADMIN_METHODS.balance),
  serveNode: definitionOf(ADMIN_METHODS.serveNode),
  removeNode: definitionOf(ADMIN_METHODS.removeNode),
  localRead: definitionOf(ADMIN_METHODS.localRead),
};

export function adminHandlers(admin: Admin, limits: GrpcDoorLimits): UntypedServiceImplementation {
  const bounded = (timeoutMs: number): number =>
    Math.min(timeoutMs || limits.defaultTimeoutMs, limits.maxTimeoutMs);
  return {
    status: handlerOf(ADMIN_METHODS.status, ({ timeoutMs }) => admin.status(bounded(timeoutMs))),
    transferLeader: handlerOf(
      ADMIN_METHODS.transferLeader,
      async ({ shard, toNode, timeoutMs }) => {
        await admin.transferLeader(shard, toNode, bounded(timeoutMs));
        return {};
      },
    ),
    probe: handlerOf(
      ADMIN_METHODS.probe,
      async ({ timeoutMs }) => (await admin.probe(bounded(timeoutMs))).shards,
    ),
    options: handlerOf(ADMIN_METHODS.options, async () => admin.options()),
    ...jobHandlers(admin.jobs, bounded),
    balance: handlerOf(ADMIN_METHODS.balance, async (call) => {
      const { verb, timeoutMs } = parseBalanceRequest(call);
      return admin.balance(verb, bounded(timeoutMs));
    }),
    serveNode: handlerOf(ADMIN_METHODS.serveNode, async ({ node, timeoutMs }) => {
      await admin.serveNode(node, bounded(timeoutMs));
      return {};
    }),
    removeNode: handlerOf(ADMIN_METHODS.removeNode, async ({ node, timeoutMs }) => {
      await admin.removeNode(node, bounded(timeoutMs));
      return {};
    }),
    localRead: handlerOf(ADMIN_METHODS.localRead, async ({ database, key }) => {
      if (database <= 255 && key.length <= MAX_KEY_BYTES) {
        return { value: await admin.localRead(database, key) };
      }
      throw new RkvError(
        'LIMIT',
        `the database must be at most 255 and the key at most ${MAX_KEY_BYTES} bytes`,
      );
    }),
  };
}

function jobHandlers(jobs: JobsAdmin, bounded: (timeoutMs: number) => number) {
  return {
    startJob: handlerOf(ADMIN_METHODS.startJob, async (call) => {
      const { request, job, timeoutMs, dryRun } = parseStartJobRequest(call);
      if (dryRun) return jobs.preview(job);
      return jobs.start(request, job, bounded(timeoutMs));
    }),
    cancelJob: handlerOf(ADMIN_METHODS.cancelJob, ({ job, timeoutMs }) =>
      jobs.cancel(job, bounded(timeoutMs)),
    ),
    watchJob: handlerOf(ADMIN_METHODS.watchJob, ({ job, timeoutMs }) =>
      jobs.watch(job, bounded(timeoutMs)),
    ),
    listJobs: handlerOf(ADMIN_METHODS.listJobs, () => jobs.list()),
  };
}
