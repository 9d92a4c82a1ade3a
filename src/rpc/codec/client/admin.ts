/** gRPC method definitions for proto/admin.proto, shared by the client and the server. */

import type { ReadBackupRequest, StartRestoreRequest } from '../../../common/backup.js';
import type { JobStatus } from '../../../common/jobs.js';
import type { UserRecord } from '../../../common/users.js';
import { rkv } from '../generated/client.js';
import { finish, parse, WireError } from '../wire.js';

const { v1 } = rkv;
const MAX_UINT32 = 0xffff_ffff;

export const KV_SESSION_PATH = '/rkv.v1.Kv/Session';
/** Trailer of a failed unary call. Holds an encoded `Error` from kv.proto. */
export const ERROR_TRAILER = 'rkv-error-bin';

/** Converts between a plain value and its protobuf encoding. */
export interface Codec<T> {
  encode(value: T): Buffer;
  decode(bytes: Uint8Array): T;
}

/** The gRPC path and codecs of a unary method. */
export interface UnaryMethod<Request, Response> {
  readonly path: string;
  readonly request: Codec<Request>;
  readonly response: Codec<Response>;
}

interface MessageType<T> {
  encode(value: T): { finish(): Uint8Array };
  decode(bytes: Uint8Array): T;
}

/** Adapts a generated class. Decodes to plain objects, since its defaults live on the prototype. */
function message<T extends object>(
  type: MessageType<T>,
  ...fields: readonly (keyof T & string)[]
): Codec<T> {
  return {
    encode(value) {
      for (const field of fields) {
        // protobufjs would wrap around, and so address a different node, shard or job.
        if (typeof value[field] === 'number' && value[field] > MAX_UINT32) {
          throw new WireError(`${field} must be less than 2^32`);
        }
      }
      return finish(type.encode(value));
    },
    decode(bytes) {
      const decoded = parse((input) => type.decode(input), bytes);
      return Object.fromEntries(fields.map((field) => [field, decoded[field]])) as T;
    },
  };
}

type Numbers<Field extends string> = Readonly<Record<Field, number>>;

// Messages with identical fields share a codec. A `timeoutMs` of 0 selects the server default.
const empty = message<object>(v1.OptionsRequest);
const timeout = message<Numbers<'timeoutMs'>>(v1.StatusRequest, 'timeoutMs');
const job = message<Numbers<'job' | 'timeoutMs'>>(v1.JobRequest, 'job', 'timeoutMs');
const node = message<Numbers<'node' | 'timeoutMs'>>(v1.UndrainNodeRequest, 'node', 'timeoutMs');
const transfer = message<Numbers<'shard' | 'toNode' | 'timeoutMs'>>(
  v1.TransferLeaderRequest,
  'shard',
  'toNode',
  'timeoutMs',
);
const localRead = message<{ database: number; key: Uint8Array }>(
  v1.LocalReadRequest,
  'database',
  'key',
);

/** `value` is null if the key does not exist. */
const localReadReply: Codec<{ readonly value: Uint8Array | null }> = {
  encode: (reply) => finish(v1.LocalReadReply.encode(reply)),
  decode: (bytes) => ({ value: parse(v1.LocalReadReply.decode, bytes).value ?? null }),
};

const shards: Codec<readonly number[]> = {
  encode: (ids) => finish(v1.ProbeReply.encode({ shards: [...ids] })),
  decode: (bytes) => parse(v1.ProbeReply.decode, bytes).shards,
};

/** Codec for every message whose only field is `string json = 1`. */
export const jsonCodec: Codec<unknown> = {
  encode: (value) => finish(v1.StatusReply.encode({ json: JSON.stringify(value) })),
  decode(bytes) {
    const { json } = parse(v1.StatusReply.decode, bytes);
    return json.length === 0 ? null : JSON.parse(json);
  },
};

const toJobMessage = (status: JobStatus) => ({ ...status, shards: [...status.shards] });

function toJobStatus(decoded: rkv.v1.Job.$Properties): JobStatus {
  const { id, kind, state, step, progress, etaMs, bytesDone, bytesTotal } = decoded;
  const { maxBytesPerSecond, shards, error } = decoded;
  const copying = { etaMs, bytesDone, bytesTotal, maxBytesPerSecond };
  return { id, kind, state, step, progress, ...copying, shards, error } as JobStatus;
}

const jobStatus: Codec<JobStatus> = {
  encode: (status) => finish(v1.Job.encode(toJobMessage(status))),
  decode: (bytes) => toJobStatus(parse(v1.Job.decode, bytes)),
};

const jobList: Codec<readonly JobStatus[]> = {
  encode: (jobs) => finish(v1.ListJobsReply.encode({ jobs: jobs.map(toJobMessage) })),
  decode: (bytes) => parse(v1.ListJobsReply.decode, bytes).jobs.map(toJobStatus),
};

const startRestore: Codec<StartRestoreRequest> = {
  encode: (request) => finish(v1.StartRestoreRequest.encode(request)),
  decode: (bytes) => parse(v1.StartRestoreRequest.decode, bytes),
};

const finishRestore: Codec<{ id: number; users: readonly UserRecord[] }> = {
  encode: ({ id, users }) =>
    finish(v1.FinishRestoreRequest.encode({ id, usersJson: JSON.stringify(users) })),
  decode(bytes) {
    const { id, usersJson } = parse(v1.FinishRestoreRequest.decode, bytes);
    return { id, users: JSON.parse(usersJson || '[]') };
  },
};

const method = <Request, Response>(
  name: string,
  request: Codec<Request>,
  response: Codec<Response>,
): UnaryMethod<Request, Response> => ({ path: `/rkv.v1.Admin/${name}`, request, response });

export const ADMIN_METHODS = {
  status: method('Status', timeout, jsonCodec),
  transferLeader: method('TransferLeader', transfer, empty),
  probe: method('Probe', timeout, shards),
  options: method('Options', empty, jsonCodec),
  startJob: method('StartJob', jsonCodec, jobStatus),
  cancelJob: method('CancelJob', job, jobStatus),
  watchJob: method('WatchJob', job, jobStatus),
  listJobs: method('ListJobs', empty, jobList),
  openBackup: method('OpenBackup', empty, jsonCodec),
  readBackup: method(
    'ReadBackup',
    message<ReadBackupRequest>(v1.ReadBackupRequest, 'id', 'node', 'index'),
    message<{ chunk: Uint8Array }>(v1.ReadBackupReply, 'chunk'),
  ),
  releaseBackup: method(
    'ReleaseBackup',
    message<{ id: string }>(v1.ReleaseBackupRequest, 'id'),
    empty,
  ),
  startRestore: method(
    'StartRestore',
    startRestore,
    message<{ id: number; isLoaded: boolean }>(v1.StartRestoreReply, 'id', 'isLoaded'),
  ),
  restoreChunk: method(
    'RestoreChunk',
    message<{ id: number; chunk: Uint8Array }>(v1.RestoreChunkRequest, 'id', 'chunk'),
    empty,
  ),
  finishRestore: method('FinishRestore', finishRestore, empty),
  abortRestore: method('AbortRestore', empty, empty),
  balance: method('Balance', jsonCodec, jsonCodec),
  undrainNode: method('UndrainNode', node, empty),
  removeNode: method('RemoveNode', node, empty),
  listUsers: method('ListUsers', empty, jsonCodec),
  addUser: method('AddUser', jsonCodec, jsonCodec),
  updateUser: method('UpdateUser', jsonCodec, jsonCodec),
  removeUser: method('RemoveUser', jsonCodec, jsonCodec),
  exportUsers: method('ExportUsers', empty, jsonCodec),
  importUsers: method('ImportUsers', jsonCodec, jsonCodec),
  localRead: method('LocalRead', localRead, localReadReply),
} as const;
