/**
 * A client's request, as every layer from the API servers to the evaluator sees it. It is parsed once,
 * on the node that receives it, and serialized again only to be forwarded. What nodes ask of a shard
 * for their own purposes is an `Operation` instead.
 */

import { IDEMPOTENCY_DATABASE, PROBE_DATABASE } from '../api/limits.js';
import { replyError } from '../api/reply.js';
import { ARGUMENT_OVERHEAD_BYTES, type Command, ONCE, requestBytes } from '../api/request.js';
import { toByteKey } from '../common/bytes.js';
import { RkvError } from '../common/errors.js';
import { mapInSteps, runToEnd, type Steps } from '../common/steps.js';
import type { BucketRange } from '../shard/descriptor.js';
import { keyBucket } from '../shard/slot.js';
import type { KeyRef } from '../storage/store/types.js';
import {
  CHECKPOINT_KEY,
  IMPORT,
  type ImportHeader,
  MISPLACED_IMPORT,
  parseImportHeader,
} from './commands/import.js';
import { findSpec } from './commands/table.js';
import {
  ATOMIC,
  decodeExec,
  EXEC,
  MISPLACED_ATOMIC,
  type Watched,
} from './commands/transaction.js';
import { CommandError, wrongArity } from './handler/errors.js';
import type { FunctionLibrary, ScriptIdentity } from './handler/txn.js';
import { type CommandSpec, fitsArity, isWrite, keyIndexes } from './spec/spec.js';
import { unsupportedCommandText } from './spec/unsupported.js';

export type Request = SingleRequest | GroupRequest;
/** A request that is not a `GroupRequest`, and can be a member of one. */
export type SingleRequest = CommandRequest | BatchRequest | OnceRequest;

/** What routing and admission need to know about a request without running it. */
interface Summary {
  /** Whether the request goes through the log. */
  readonly isWrite: boolean;
  /** Whether the request may add data, for which a nearly full disk rejects it. See growth.ts. */
  readonly growsData: boolean;
  /** The size that counts against `MAX_REQUEST_BYTES`. */
  readonly bytes: number;
  /** Decides whether work on the request is time-sliced. */
  readonly argumentCount: number;
  /** The bucket of the first key, or 0. It routes the request and stores its deduplication record. */
  readonly primaryBucket: number;
  /** Set by the script cache, unless the request's scripts run as the unrestricted default user. */
  readonly scriptIdentity?: ScriptIdentity | undefined;
  /** Set by the router, to have a `KeyReport` added to the result. */
  readonly reportsKeys?: true;
}

/** One command of the command table. */
export interface CommandRequest extends Command, Summary {
  readonly kind: 'command';
  readonly spec: CommandSpec;
  /** The positions of its keys in `args`. */
  readonly keyIndexes: readonly number[];
  /**
   * For FCALL, set by the script cache: the function's library, or null if there is no such function.
   * If undefined, the handler reads the store.
   */
  readonly library?: FunctionLibrary | null | undefined;
}

/** Requests that run atomically and in order, unless a watched key has changed. Replies with an array. */
export interface BatchRequest extends Summary {
  readonly kind: 'batch';
  readonly watched: readonly Watched[];
  readonly members: readonly BatchMember[];
  /** Set if the first member is RKV.IMPORT. Such a batch must not join a group. */
  readonly importHeader: ImportHeader | null;
}

/**
 * Separate requests that run in order and commit together, only for speed. Each keeps its own reply,
 * execution budget, revision and events. The router responds with the replies of a non-empty prefix
 * of the members; the others have not run. A reply that is not an array means that none has.
 */
export interface GroupRequest extends Summary {
  readonly kind: 'group';
  /** No keyspace-wide commands. The router takes out PUBLISH before a shard sees the group. */
  readonly members: readonly SingleRequest[];
}

/** Limits on a group of pipelined commands. */
export const MAX_GROUPED_REQUESTS = 256;
export const MAX_GROUPED_BYTES = 256 * 1024;
/** A write whose average command has this size is subject to flow control. See write-window.ts. */
export const LARGE_WRITE_BYTES = 32 * 1024;

export type BatchMember = CommandRequest | OnceRequest;

/** A command with an idempotency key. Repeating the request returns the first reply. */
export interface OnceRequest extends Summary {
  readonly kind: 'once';
  readonly idempotencyKey: Uint8Array;
  readonly command: CommandRequest;
}

export interface NamedKey {
  readonly database: number;
  readonly key: Uint8Array;
}

const FIRST_ARGUMENT: readonly number[] = [0];
/** RKV.EXEC spends three short arguments on each member and watched key. */
const MEMBER_ARGUMENTS = 3;
const MEMBER_OVERHEAD_BYTES = MEMBER_ARGUMENTS * ARGUMENT_OVERHEAD_BYTES + 8;

/** @throws {RkvError} `UNKNOWN_COMMAND`, or `SYNTAX` for the wrong number of arguments. */
function specOf({ name, args }: Command): CommandSpec {
  const spec = findSpec(name);
  if (spec === undefined) {
    const short = name.slice(0, 128);
    const message = unsupportedCommandText(short) ?? `unknown data command '${short}'`;
    throw new RkvError('UNKNOWN_COMMAND', message);
  }
  if (!fitsArity(spec, args)) throw replyError(wrongArity(name).reply);
  return spec;
}

/**
 * Builds the request for a command other than RKV.EXEC and RKV.ONCE.
 *
 * @throws {RkvError} If the name or the number of arguments is invalid.
 */
export function commandRequest(command: Command, bytes = requestBytes(command)): CommandRequest {
  const spec = specOf(command);
  const { database, args } = command;
  const hasSingleKey = spec.keys?.last === 1 && spec.movableKeys === undefined;
  let indexes = hasSingleKey ? FIRST_ARGUMENT : keyIndexes(spec, args);
  // A shard channel has a slot, but a transaction must not lock the key of the same name.
  if (spec.group === 'pubsub') indexes = [];
  const firstKey = indexes.length === 0 ? undefined : args[indexes[0] as number];
  return {
    kind: 'command',
    name: spec.name,
    database,
    args,
    buckets: spec.plan && command.buckets,
    spec,
    keyIndexes: indexes,
    isWrite: isWrite(spec),
    // Readiness probes are exempt, so that a cluster can start on a full disk and have keys deleted.
    growsData:
      database !== PROBE_DATABASE && spec.flags.includes('denyoom') && !spec.allowsFullDisk?.(args),
    bytes,
    argumentCount: args.length,
    primaryBucket: firstKey === undefined ? 0 : keyBucket(firstKey),
  };
}

export const onceRequest = (idempotencyKey: Uint8Array, command: CommandRequest): OnceRequest => ({
  kind: 'once',
  idempotencyKey,
  command,
  isWrite: true,
  growsData: command.growsData,
  bytes: command.bytes + idempotencyKey.length + command.name.length + 2 * ARGUMENT_OVERHEAD_BYTES,
  argumentCount: command.argumentCount + 2,
  primaryBucket: keyBucket(idempotencyKey),
});

export const isImportBatch = (request: Request): boolean =>
  request.kind === 'batch' && request.importHeader !== null;

/**
 * A batch counts as a write even if it only reads.
 *
 * @throws {CommandError} If RKV.IMPORT is malformed or not the first member.
 */
export function batchRequest(
  members: readonly BatchMember[],
  { watched = [] }: Partial<Pick<BatchRequest, 'watched'>> = {},
): BatchRequest {
  const count = watched.length + members.length;
  let bytes = count * MEMBER_OVERHEAD_BYTES;
  let argumentCount = count * MEMBER_ARGUMENTS;
  for (const { key } of watched) bytes += key.length;
  let importHeader: ImportHeader | null = null;
  for (const member of members) {
    if (member.kind === 'command' && member.name === ATOMIC && member !== members[0])
      throw MISPLACED_ATOMIC;
    if (member.kind === 'command' && member.name === IMPORT) {
      if (member !== members[0]) throw MISPLACED_IMPORT;
      importHeader = parseImportHeader(member.args);
    }
    bytes += member.bytes;
    argumentCount += member.argumentCount;
  }
  const firstWithKey = members.find((each) => each.kind === 'once' || each.keyIndexes.length > 0);
  return {
    kind: 'batch',
    watched,
    members,
    importHeader,
    isWrite: true,
    growsData: members.some(({ growsData }) => growsData),
    bytes,
    argumentCount,
    primaryBucket: watched[0] ? keyBucket(watched[0].key) : (firstWithKey?.primaryBucket ?? 0),
  };
}

/** A group is a read if all of its members are. */
export function groupRequest(members: readonly SingleRequest[]): GroupRequest {
  let bytes = 0;
  let argumentCount = 0;
  for (const member of members) {
    bytes += member.bytes;
    argumentCount += member.argumentCount;
  }
  return {
    kind: 'group',
    members,
    isWrite: members.some(({ isWrite }) => isWrite),
    growsData: members.some(({ growsData }) => growsData),
    bytes,
    argumentCount,
    primaryBucket: members[0]?.primaryBucket ?? 0,
  };
}

/**
 * Scripts, blocking commands and messages have effects that a stored reply cannot stand for. A command
 * with a plan would run key by key.
 */
const isReplayable = ({ handler, plan, flags }: CommandSpec): boolean =>
  handler !== undefined &&
  plan === undefined &&
  !flags.some((flag) => ['noscript', 'blocking', 'pubsub'].includes(flag));

/** RKV.ONCE was given a command that `isReplayable` rejects. `command` is for the audit log. */
export class NotReplayableError extends RkvError {
  readonly command: string;

  constructor(command: string) {
    super('USAGE', `'${command}' does not accept an idempotency key`);
    this.command = command;
  }
}

function toMember(command: Command): BatchMember {
  if (command.name !== ONCE) return commandRequest(command);
  specOf(command);
  const { database, args } = command;
  const name = toByteKey(args[1] as Uint8Array).toLowerCase();
  const spec = findSpec(name);
  if (spec !== undefined && !isReplayable(spec)) throw new NotReplayableError(name);
  return onceRequest(
    args[0] as Uint8Array,
    commandRequest({ name, database, args: args.slice(2) }),
  );
}

/**
 * Builds the request for any command. RKV.EXEC and RKV.ONCE yield a `batch` and a `once` request.
 * Checks no limits; see `parseRequest`.
 *
 * @throws {RkvError} If a command is unknown or malformed.
 */
export const toRequest = (command: Command): SingleRequest =>
  command.name === EXEC ? runToEnd(toRequestInSteps(command)) : toMember(command);

export function* toRequestInSteps(command: Command): Steps<SingleRequest> {
  if (command.name !== EXEC) return toMember(command);
  specOf(command);
  try {
    const { commands, ...options } = yield* decodeExec(command.args);
    return batchRequest(yield* mapInSteps(commands, toMember), options);
  } catch (error) {
    throw error instanceof CommandError ? replyError(error.reply) : error;
  }
}

export const isPublishRequest = (
  request: Request,
): request is CommandRequest & { readonly name: 'publish' | 'spublish' } =>
  request.kind === 'command' && request.spec.group === 'pubsub';

export const isFlushCommand = (request: Request): boolean =>
  request.kind === 'command' && (request.name === 'flushdb' || request.name === 'flushall');

/** Groups do not nest, and any other request is like a group of one. */
export const membersOf = (request: Request): readonly SingleRequest[] =>
  request.kind === 'group' ? request.members : [request];

/** Lazily lists the commands that a request runs. */
export function* commandsOf(request: Request): Generator<CommandRequest, void, undefined> {
  if (request.kind === 'command') yield request;
  else if (request.kind === 'once') yield request.command;
  else {
    for (const member of request.members) {
      if (member.kind === 'command') yield member;
      else yield* commandsOf(member);
    }
  }
}

/** Lazily lists the keys that a request names, in order and including duplicates. */
export function* namedKeys(request: Request): Generator<NamedKey, void, undefined> {
  if (request.kind === 'command') {
    const { database, args } = request;
    for (const i of request.keyIndexes) yield { database, key: args[i] as Uint8Array };
  } else if (request.kind === 'once') {
    yield { database: IDEMPOTENCY_DATABASE, key: request.idempotencyKey };
    yield* namedKeys(request.command);
  } else {
    if (request.kind === 'batch') {
      yield* request.watched;
      if (request.importHeader?.checkpoint) yield CHECKPOINT_KEY;
    }
    for (const member of request.members) yield* namedKeys(member);
  }
}

export const toKeyRef = ({ database, key }: NamedKey): KeyRef => ({
  bucket: keyBucket(key),
  database,
  key: toByteKey(key),
});

/** The keys to load or lock before the handler runs. Only a hint: it may open others. */
export const declaredKeys = (request: Request): readonly KeyRef[] =>
  Array.from(namedKeys(request), toKeyRef);

/** Whether a command replaces or removes its keys without reading their values. */
export function isBlindWrite({ spec, args }: CommandRequest): boolean {
  const flags = spec.keyFlags?.(args) ?? spec.keys?.flags ?? [];
  return spec.keys?.otherKeyFlags === undefined && (flags.includes('OW') || flags.includes('RM'));
}

/** Returns the buckets that a shard must cover, or null if it does not own them all. */
export function coveredBuckets(
  requested: BucketRange | undefined,
  owned: BucketRange,
): BucketRange | null {
  if (requested === undefined) return owned;
  return owned.first <= requested.first && requested.last <= owned.last ? requested : null;
}
