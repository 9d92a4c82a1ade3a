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
import type { Admin, JobsAdmin } from '../admin.js';
import type { GrpcServerLimits } from './types.js';

/** Status codes for generic gRPC clients. The rkv client reads the error trailer instead. */
const GRPC_STATUS: Partial<Record<ErrorCode, status>> = {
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

function toGrpcStatus(error: RkvError): {
  code: status;
  details: string;
  metadata: Metadata;
} {
  const metadata = new Metadata();
  metadata.set(ERROR_TRAILER, encodeError(error));
  return { code: GRPC_STATUS[error.code] ?? status.UNAVAILABLE, details: error.code, metadata };
}

/**
 * Leaves decoding to the handler. Otherwise gRPC would fail a malformed or null request with its
 * own status and no error trailer.
 */
function methodDefinition<Response>(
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

function decodeRequest<Request>(codec: Codec<Request>, bytes: Buffer): Request {
  try {
    return codec.decode(bytes);
  } catch (cause) {
    throw new RkvError('USAGE', 'cannot decode the request; check it against proto/admin.proto', {
      cause,
    });
  }
}

function unaryHandler<Request, Response>(
  { request }: UnaryMethod<Request, Response>,
  run: (request: Request) => Promise<Response>,
): handleUnaryCall<Buffer, Response> {
  const handle = async (bytes: Buffer): Promise<Response> => run(decodeRequest(request, bytes));
  return (call: ServerUnaryCall<Buffer, Response>, callback) => {
    handle(call.request).then(
      (response) => callback(null, response),
      (thrown) => callback(toGrpcStatus(toRkvError(thrown))),
    );
  };
}

export const ADMIN_SERVICE: ServiceDefinition = {
  status: methodDefinition(ADMIN_METHODS.status),
  transferLeader: methodDefinition(ADMIN_METHODS.transferLeader),
  probe: methodDefinition(ADMIN_METHODS.probe),
  options: methodDefinition(ADMIN_METHODS.options),
  startJob: methodDefinition(ADMIN_METHODS.startJob),
  cancelJob: methodDefinition(ADMIN_METHODS.cancelJob),
  watchJob: methodDefinition(ADMIN_METHODS.watchJob),
  listJobs: methodDefinition(ADMIN_METHODS.listJobs),
  balance: methodDefinition(ADMIN_METHODS.balance),
  serveNode: methodDefinition(ADMIN_METHODS.serveNode),
  removeNode: methodDefinition(ADMIN_METHODS.removeNode),
  localRead: methodDefinition(ADMIN_METHODS.localRead),
};

export function adminHandlers(
  admin: Admin,
  limits: GrpcServerLimits,
): UntypedServiceImplementation {
  const clampTimeout = (timeoutMs: number): number =>
    Math.min(timeoutMs || limits.defaultTimeoutMs, limits.maxTimeoutMs);
  return {
    status: unaryHandler(ADMIN_METHODS.status, ({ timeoutMs }) =>
      admin.status(clampTimeout(timeoutMs)),
    ),
    transferLeader: unaryHandler(
      ADMIN_METHODS.transferLeader,
      async ({ shard, toNode, timeoutMs }) => {
        await admin.transferLeader(shard, toNode, clampTimeout(timeoutMs));
        return {};
      },
    ),
    probe: unaryHandler(
      ADMIN_METHODS.probe,
      async ({ timeoutMs }) => (await admin.probe(clampTimeout(timeoutMs))).shards,
    ),
    options: unaryHandler(ADMIN_METHODS.options, async () => admin.options()),
    ...jobHandlers(admin.jobs, clampTimeout),
    balance: unaryHandler(ADMIN_METHODS.balance, async (call) => {
      const { verb, timeoutMs } = parseBalanceRequest(call);
      return admin.balance(verb, clampTimeout(timeoutMs));
    }),
    serveNode: unaryHandler(ADMIN_METHODS.serveNode, async ({ node, timeoutMs }) => {
      await admin.serveNode(node, clampTimeout(timeoutMs));
      return {};
    }),
    removeNode: unaryHandler(ADMIN_METHODS.removeNode, async ({ node, timeoutMs }) => {
      await admin.removeNode(node, clampTimeout(timeoutMs));
      return {};
    }),
    localRead: unaryHandler(ADMIN_METHODS.localRead, async ({ database, key }) => {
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

function jobHandlers(jobs: JobsAdmin, clampTimeout: (timeoutMs: number) => number) {
  return {
    startJob: unaryHandler(ADMIN_METHODS.startJob, async (call) => {
      const { request, job, timeoutMs, dryRun } = parseStartJobRequest(call);
      if (dryRun) return jobs.preview(job);
      return jobs.start(request, job, clampTimeout(timeoutMs));
    }),
    cancelJob: unaryHandler(ADMIN_METHODS.cancelJob, ({ job, timeoutMs }) =>
      jobs.cancel(job, clampTimeout(timeoutMs)),
    ),
    watchJob: unaryHandler(ADMIN_METHODS.watchJob, ({ job, timeoutMs }) =>
      jobs.watch(job, clampTimeout(timeoutMs)),
    ),
    listJobs: unaryHandler(ADMIN_METHODS.listJobs, () => jobs.list()),
  };
}
