/**
 * Resolves a command's spec, options and key references once per entry. Prefetch and execution both
 * use the result.
 */
import { toByteKey } from '../../common/bytes.js';
import { elementArgs } from '../../common/commands/elements.js';
import { decodeExec, type Watched } from '../../common/commands/exec.js';
import { relativeTimeAt } from '../../common/commands/expiry.js';
import {
  fitsArity,
  isProblem,
  type Options,
  parseOptions,
  secondDatabase,
} from '../../common/commands/grammar.js';
import { commandKeys, keyAt, keyCount, splitCommand } from '../../common/commands/route.js';
import type { CommandSpec } from '../../common/commands/spec.js';
import { specByCode } from '../../common/commands/table.js';
import type { Reply } from '../../common/reply.js';
import type { Command } from '../../common/request.js';
import { keyBucket } from '../../common/shard/slot.js';
import { UnknownEntryError } from '../../rpc/codec/entry/unknown.js';
import type { PrefetchRequest } from '../../storage/store/types.js';
import { memberName } from '../collections/element-names.js';
import type { Keyspace } from './keyspace.js';

/** A parsed command, ready to execute. */
export interface Call {
  readonly spec: CommandSpec;
  readonly command: Command;
  readonly options: Options;
  /** One per key, in order; empty for a range command. For EXEC, all watched and accessed keys. */
  readonly prefetches: readonly PrefetchRequest[];
  /** For EXEC, the queued commands in order. They run only if no `watched` key has changed. */
  readonly inner?: readonly Call[];
  readonly watched?: readonly Watched[];
  /** The destination key adopts the source's element records instead of copying them. */
  readonly reusesElements?: true;
}

/** The part of a multi-key call that belongs to one bucket. Deduplication is per bucket. */
export interface BucketCall extends Call {
  readonly positions: readonly number[] | null;
}

const NO_OPTIONS: Options = new Map();

export const prefetchKey = (
  database: number,
  key: Uint8Array,
  need: PrefetchRequest['need'],
): PrefetchRequest => ({
  bucket: keyBucket(key),
  database,
  key: toByteKey(key),
  need,
});

function requiredData(spec: CommandSpec, options: Options): PrefetchRequest['need'] {
  if (spec.reads === 'value' || spec.reads === 'elements') return 'value';
  if (options.size === 0) return 'meta';
  return spec.options?.some((option) => option.reads === 'value' && options.has(option.word))
    ? 'value'
    : 'meta';
}

/**
 * Parses a command.
 *
 * @returns Null if the arguments are invalid or contain a relative time (which the leader should
 *   have resolved).
 * @throws If the command code is unknown to this build. This stops the replica.
 */
export function prepareCall(command: Command): Call | null {
  const { args, database } = command;
  const spec = specByCode(command.code);
  if (spec === undefined) throw new UnknownEntryError(`command ${command.code}`);
  if (!fitsArity(spec, args)) return null;
  const options = parseOptions(spec, args);
  if (isProblem(options) || options.has('PX')) return null;
  if (spec.tail !== undefined && relativeTimeAt(command) >= 0) return null;
  if (spec.nests) return prepareTransaction(spec, command);
  const need = requiredData(spec, options);
  if (spec.routing === 'atomic') return prepareAtomic(spec, command, options, need);
  const count = keyCount(spec, args);
  if (count === 1) {
    const prefetch = prefetchKey(database, args[0] as Uint8Array, need);
    return { spec, command, options, prefetches: [withElements(prefetch, spec, args)] };
  }
  const prefetches: PrefetchRequest[] = [];
  for (let i = 0; i < count; i++)
    prefetches.push(prefetchKey(database, keyAt(spec, args, i), need));
  return { spec, command, options, prefetches };
}

function withElements(
  prefetch: PrefetchRequest,
  spec: CommandSpec,
  args: readonly Uint8Array[],
): PrefetchRequest {
  const elements = elementArgs(spec, args);
  if (elements.length === 0) return prefetch;
  // Avoids object spread, which would double the cost of preparing a large transaction.
  const { bucket, database, key, need } = prefetch;
  return { bucket, database, key, need, elements: elements.map(memberName) };
}

/** Prepares an atomic multi-key command. The second key may be in another database. */
function prepareAtomic(
  spec: CommandSpec,
  command: Command,
  options: Options,
  need: PrefetchRequest['need'],
): Call {
  const { args, database } = command;
  const second = secondDatabase(spec, command);
  const prefetches = commandKeys(spec, args).map((key, i) =>
    prefetchKey(i === 1 ? second : database, key, need),
  );
  if (spec.copies !== true) return { spec, command, options, prefetches };
  const [from, to] = prefetches as [PrefetchRequest, PrefetchRequest];
  const reusesElements = spec.moves === true && from.bucket === to.bucket;
  if (reusesElements) return { spec, command, options, prefetches, reusesElements };
  return { spec, command, options, prefetches: [{ ...from, allElements: true }, to] };
}

/** Returns null, rejecting the whole transaction, if any queued command is invalid. */
function prepareTransaction(spec: CommandSpec, command: Command): Call | null {
  const transaction = decodeExec(command.args);
  if (transaction === null) return null;
  const { watched } = transaction;
  const prefetches = watched.map((item) => prefetchKey(item.database, item.key, 'meta'));
  const inner: Call[] = [];
  for (const item of transaction.commands) {
    const call = prepareCall(item);
    if (call === null || call.prefetches.length === 0 || call.spec.nests) return null;
    inner.push(call);
    const allElements = call.spec.reads === 'elements';
    for (const prefetch of call.prefetches)
      prefetches.push(allElements ? { ...prefetch, allElements } : prefetch);
  }
  return { spec, command, options: NO_OPTIONS, prefetches, inner, watched };
}

/** Returns null if the call needs no splitting: it is atomic or all its keys share a bucket. */
export function splitByBucket(call: Call): readonly BucketCall[] | null {
  const { prefetches, spec, options } = call;
  if (spec.routing === 'atomic') return null;
  const bucket = (prefetches[0] as PrefetchRequest).bucket;
  if (prefetches.length === 1 || prefetches.every((prefetch) => prefetch.bucket === bucket))
    return null;
  const bucketAt = (_key: Uint8Array, position: number): number =>
    (prefetches[position] as PrefetchRequest).bucket;
  return splitCommand(spec, call.command, bucketAt).map(({ command, positions }) => ({
    spec,
    command,
    options,
    positions,
    prefetches: (positions ?? []).map((position) => prefetches[position] as PrefetchRequest),
  }));
}

/**
 * Executes a command synchronously and deterministically. Its records must have been prefetched.
 */
export type Handler = (keyspace: Keyspace, call: Call) => Reply;
