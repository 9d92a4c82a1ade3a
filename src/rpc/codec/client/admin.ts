/** gRPC method definitions for proto/admin.proto, shared by the client and the server. */

import type {
  FeedVersion,
  Mark,
  ReadChangesReply,
  ReadChangesRequest,
  RenewArchiveRequest,
} from '../../../api/archive.js';
import type {
  OpenedBackup,
  ReadBackupRequest,
  RestoreSummary,
  StartRestoreRequest,
} from '../../../api/backup.js';
import type { BalanceStatus } from '../../../api/balance.js';
import type {
  ClientKill,
  ClientList,
  ClientQuery,
  Coverage,
  NodeFilter,
  SlowlogList,
  SlowlogQuery,
} from '../../../api/diagnostics.js';
import type { JobStatus, StartJobRequest } from '../../../api/jobs.js';
import type {
  ClusterStatus,
  LongCommandList,
  LongCommandStatus,
  SettingChange,
  SettingList,
} from '../../../api/status.js';
import type { User, UserChange, UserRecord } from '../../../api/users.js';
import { must } from '../../../common/assert.js';
import { MESSAGES, METHODS } from '../generated/admin-schema.js';
import { rkv } from '../generated/client.js';
import { encode, parse } from '../wire.js';
import { fromMessage, toMessage, validateRequest } from './plain-message.js';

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
  /** Whether the request has the field `timeoutMs`. */
  readonly hasTimeout: boolean;
  readonly request: Codec<Request>;
  readonly response: Codec<Response>;
}

interface MessageType {
  encode(message: unknown): unknown;
  decode(bytes: Uint8Array): unknown;
}

function codec<T>(type: string, isRequest: boolean): Codec<T> {
  const generated = rkv.v1[type as keyof typeof rkv.v1] as MessageType;
  return {
    encode(value) {
      // A reply may relay the report of a newer node, whose additional fields are dropped.
      if (isRequest) validateRequest(type, value);
      return encode(generated, toMessage(type, value));
    },
    decode(bytes) {
      const value = fromMessage(
        type,
        parse(() => generated.decode(bytes)),
      );
      return (isRequest || MESSAGES[type]?.length ? value : undefined) as T;
    },
  };
}

/**
 * Describes a method of the Admin service in terms of plain values; see plain-message.ts. Encoding a
 * request throws `USAGE` if it does not fit its message, and decoding throws `WireError`. A reply
 * without fields is `undefined`.
 */
export function adminMethod<Request, Response = void>(
  name: string,
): UnaryMethod<Request, Response> {
  const [request, response] = must(METHODS[name], `method ${name} in admin.proto`);
  return {
    path: `/rkv.v1.Admin/${name}`,
    hasTimeout: MESSAGES[request]!.some(({ key }) => key === 'timeoutMs'),
    request: codec(request, true),
    response: codec(response, false),
  };
}

/** A `timeoutMs` of 0 selects the server default. */
type Timed<Field extends string = never> = Readonly<Record<Field | 'timeoutMs', number>>;
type Named = { readonly name: string };

/** The methods that our client calls. */
export const ADMIN_METHODS = {
  status: adminMethod<Timed, ClusterStatus>('Status'),
  transferLeader: adminMethod<Timed<'shard' | 'toNode'>>('TransferLeader'),
  unpinLeader: adminMethod<Timed<'shard'>>('UnpinLeader'),
  probe: adminMethod<Timed, readonly number[]>('Probe'),
  options: adminMethod<object, Readonly<Record<string, string | number | boolean | null>>>(
    'Options',
  ),
  listSettings: adminMethod<Timed, SettingList>('ListSettings'),
  changeSettings: adminMethod<Timed & SettingChange, SettingList>('ChangeSettings'),
  startJob: adminMethod<StartJobRequest, JobStatus>('StartJob'),
  cancelJob: adminMethod<Timed<'job'>, JobStatus>('CancelJob'),
  watchJob: adminMethod<Timed<'job'>, JobStatus>('WatchJob'),
  listJobs: adminMethod<object, readonly JobStatus[]>('ListJobs'),
  listLongCommands: adminMethod<Timed, LongCommandList>('ListLongCommands'),
  cancelLongCommand: adminMethod<Timed & { id: string }, LongCommandStatus>('CancelLongCommand'),
  getSlowlog: adminMethod<SlowlogQuery, SlowlogList>('GetSlowlog'),
  resetSlowlog: adminMethod<NodeFilter, Coverage & { cleared: number }>('ResetSlowlog'),
  listClients: adminMethod<ClientQuery, ClientList>('ListClients'),
  killClients: adminMethod<ClientKill, Coverage & { killed: number }>('KillClients'),
  openBackup: adminMethod<object, OpenedBackup>('OpenBackup'),
  readBackup: adminMethod<ReadBackupRequest, { chunk: Uint8Array }>('ReadBackup'),
  releaseBackup: adminMethod<{ id: string }>('ReleaseBackup'),
  recordBackup: adminMethod<object>('RecordBackup'),
  renewArchive: adminMethod<RenewArchiveRequest, FeedVersion>('RenewArchive'),
  forgetArchive: adminMethod<object>('ForgetArchive'),
  markArchive: adminMethod<{ pauseMs: number }, Mark>('MarkArchive'),
  readChanges: adminMethod<ReadChangesRequest, ReadChangesReply>('ReadChanges'),
  startRestore: adminMethod<StartRestoreRequest, { id: number; isLoaded: boolean }>('StartRestore'),
  restoreChunk: adminMethod<{ id: number; chunk: Uint8Array }>('RestoreChunk'),
  finishRestore: adminMethod<{ id: number; users: readonly UserRecord[] }>('FinishRestore'),
  abortRestore: adminMethod<{ id?: number | undefined }>('AbortRestore'),
  getRestore: adminMethod<object, { restore: RestoreSummary | null }>('GetRestore'),
  balance: adminMethod<Timed & { verb: string }, BalanceStatus>('Balance'),
  undrainNode: adminMethod<Timed<'node'>>('UndrainNode'),
  cordonNode: adminMethod<Timed<'node'>>('CordonNode'),
  uncordonNode: adminMethod<Timed<'node'>>('UncordonNode'),
  removeNode: adminMethod<Timed<'node'>>('RemoveNode'),
  listUsers: adminMethod<object, readonly User[]>('ListUsers'),
  addUser: adminMethod<Named & UserChange, User>('AddUser'),
  updateUser: adminMethod<Named & UserChange, User>('UpdateUser'),
  removeUser: adminMethod<Named, boolean>('RemoveUser'),
  exportUsers: adminMethod<object, readonly UserRecord[]>('ExportUsers'),
  importUsers: adminMethod<readonly UserRecord[]>('ImportUsers'),
  localRead: adminMethod<{ database: number; key: Uint8Array }, { value: Uint8Array | null }>(
    'LocalRead',
  ),
} as const;
