/**
 * Resolves a command's spec, options and key references once per entry. Prefetch and execution both
 * use the result.
 */
import { toByteKey } from '../../common/bytes.js';
import { rowByCode } from '../../common/commands/catalog.js';
import { elementsOf } from '../../common/commands/elements.js';
import { decodeExec, type Watched } from '../../common/commands/exec.js';
import {
  fitsArity,
  isProblem,
  type Options,
  parseOptions,
  secondDatabase,
} from '../../common/commands/grammar.js';
import { keyAt, keyCount, keysOf, splitCommand } from '../../common/commands/route.js';
import type { CommandRow } from '../../common/commands/row.js';
import { relativeTimeAt } from '../../common/commands/times.js';
import type { Command } from '../../common/request.js';
import { keyBucket } from '../../common/shard/slot.js';
import { UnknownEntry } from '../../rpc/codec/entry/unknown.js';
import type { PrefetchRequest } from '../../storage/store/types.js';
import { memberName } from '../collections/names.js';

/** A parsed command, ready to execute. */
export interface Call {
  readonly row: CommandRow;
  readonly command: Command;
  readonly options: Options;
  /** One per key, in order; empty for a range command. For EXEC, all watched and accessed keys. */
  readonly wants: readonly PrefetchRequest[];
  /** For EXEC, the queued commands in order. They run only if no `watched` key has changed. */
  readonly inner?: readonly Call[];
  readonly watched?: readonly Watched[];
  /** The destination key adopts the source's element records instead of copying them. */
  readonly takes?: true;
}

/** The part of a multi-key call that belongs to one bucket. Deduplication is per bucket. */
export interface CallPart extends Call {
  readonly positions: readonly number[] | null;
}

const NO_OPTIONS: Options = new Map();

export const wantOf = (
  database: number,
  key: Uint8Array,
  need: PrefetchRequest['need'],
): PrefetchRequest => ({
  bucket: keyBucket(key),
  database,
  key: toByteKey(key),
  need,
});

function needOf(row: CommandRow, options: Options): PrefetchRequest['need'] {
  if (row.reads === 'value' || row.reads === 'elements') return 'head';
  if (options.size === 0) return 'header';
  return row.options?.some((one) => one.reads === 'value' && options.has(one.word))
    ? 'head'
    : 'header';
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
  const row = rowByCode(command.code);
  if (row === undefined) throw new UnknownEntry(`command ${command.code}`);
  if (!fitsArity(row, args)) return null;
  const options = parseOptions(row, args);
  if (isProblem(options) || options.has('PX')) return null;
  if (row.tail !== undefined && relativeTimeAt(command) >= 0) return null;
  if (row.nests) return prepareTransaction(row, command);
  const need = needOf(row, options);
  if (row.routing === 'together') return prepareTogether(row, command, options, need);
  const count = keyCount(row, args);
  if (count === 1) {
    const want = wantOf(database, args[0] as Uint8Array, need);
    return { row, command, options, wants: [withElements(want, row, args)] };
  }
  const wants: PrefetchRequest[] = [];
  for (let i = 0; i < count; i++) wants.push(wantOf(database, keyAt(row, args, i), need));
  return { row, command, options, wants };
}

function withElements(
  want: PrefetchRequest,
  row: CommandRow,
  args: readonly Uint8Array[],
): PrefetchRequest {
  const elements = elementsOf(row, args);
  if (elements.length === 0) return want;
  // Avoids object spread, which would double the cost of preparing a large transaction.
  const { bucket, database, key, need } = want;
  return { bucket, database, key, need, elements: elements.map(memberName) };
}

/** Prepares an atomic multi-key command. The second key may be in another database. */
function prepareTogether(
  row: CommandRow,
  command: Command,
  options: Options,
  need: PrefetchRequest['need'],
): Call {
  const { args, database } = command;
  const second = secondDatabase(row, command);
  const wants = keysOf(row, args).map((key, i) => wantOf(i === 1 ? second : database, key, need));
  if (row.copies !== true) return { row, command, options, wants };
  const [from, to] = wants as [PrefetchRequest, PrefetchRequest];
  const takes = row.moves === true && from.bucket === to.bucket;
  if (takes) return { row, command, options, wants, takes };
  return { row, command, options, wants: [{ ...from, allElements: true }, to] };
}

/** Returns null, rejecting the whole transaction, if any queued command is invalid. */
function prepareTransaction(row: CommandRow, command: Command): Call | null {
  const transaction = decodeExec(command.args);
  if (transaction === null) return null;
  const { watched } = transaction;
  const wants = watched.map((one) => wantOf(one.database, one.key, 'header'));
  const inner: Call[] = [];
  for (const one of transaction.commands) {
    const call = prepareCall(one);
    if (call === null || call.wants.length === 0 || call.row.nests) return null;
    inner.push(call);
    const allElements = call.row.reads === 'elements';
    for (const want of call.wants) wants.push(allElements ? { ...want, allElements } : want);
  }
  return { row, command, options: NO_OPTIONS, wants, inner, watched };
}

/** Returns null if the call needs no splitting: it is atomic or all its keys share a bucket. */
export function splitByBucket(call: Call): readonly CallPart[] | null {
  const { wants, row, options } = call;
  if (row.routing === 'together') return null;
  const bucket = (wants[0] as PrefetchRequest).bucket;
  if (wants.length === 1 || wants.every((want) => want.bucket === bucket)) return null;
  const bucketAt = (_key: Uint8Array, position: number): number =>
    (wants[position] as PrefetchRequest).bucket;
  return splitCommand(row, call.command, bucketAt).map(({ command, positions }) => ({
    row,
    command,
    options,
    positions,
    wants: (positions ?? []).map((position) => wants[position] as PrefetchRequest),
  }));
}
