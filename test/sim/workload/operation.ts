/**
 * A client operation: the command, and how each checker interprets its reply. Written values are
 * unique, so a read identifies the write it observed.
 */

import { isArrayReply, isErrorReply, type Reply } from '../../../src/api/reply.js';
import type { Command } from '../../../src/api/request.js';
import { encodeExec, type Watched } from '../../../src/kv/commands/transaction.js';
import type { HistoryOut } from '../../../src/test-tools/verify/history.js';
import type { ListStep } from '../../../src/test-tools/verify/list-append.js';

/** Template for one line of the linearizability history. */
export interface Line {
  readonly op: string;
  /** A key, or a field of a hash as `key/field`. */
  readonly key: string;
  readonly args: readonly string[];
  /** Extracts this key's result. Null omits the line: no information, or no effect. */
  readonly out: (reply: Reply) => HistoryOut | null;
  /** Arguments inferred from the reply; for example, setting a new field implies NX. */
  readonly impliedArgs?: (reply: Reply) => readonly string[];
}

/** An operation's effect on an expiring key or field. */
export type ExpiryEvent =
  /** An infinite `ttlMs` means no expiry; a null `value` means a delete. */
  | {
      readonly kind: 'write';
      readonly key: string;
      readonly value: string | null;
      readonly ttlMs: number;
    }
  /** Changes only the TTL, if `applied` returns true. */
  | {
      readonly kind: 'change';
      readonly key: string;
      readonly ttlMs: number;
      readonly applied: (reply: Reply) => boolean;
    }
  /** `seen` returns undefined if the reply has no information about the key. */
  | {
      readonly kind: 'read';
      readonly key: string;
      readonly seen: (reply: Reply) => string | null | undefined;
    };

/** The list appends and reads of one transaction. */
export interface ListObservation {
  readonly steps: readonly ListStep[];
  /** The WATCH check failed, so it had no effect. */
  readonly aborted: boolean;
}

/** Keys of the rewrite workload that are used together. */
export interface Family {
  readonly journal: string;
  readonly zsets: readonly string[];
  readonly lists: readonly string[];
  /** Strings, each of which holds the name of another. */
  readonly links: readonly string[];
  /** A sorted set with a short TTL. No other key depends on it. */
  readonly expiring: string;
}

export interface Operation {
  readonly name: string;
  readonly command: Command;
  readonly write: boolean;
  readonly lines: readonly Line[];
  readonly expiryEvents: readonly ExpiryEvent[];
  /** Null if the operation touches no list. Called with undefined if there was no reply. */
  readonly lists: ((reply: Reply | undefined) => ListObservation) | null;
  /** Describes a fractured or incomplete read in the reply, or returns null. */
  readonly checkAtomic: ((reply: Reply) => string | null) | null;
  /** Set in the rewrite workload. `id` is the journal entry of a write. */
  readonly rewrite: { readonly family: Family; readonly id: string | null } | null;
  /** Called on success. May return the name of a coverage counter to increment. */
  readonly onReply: ((reply: Reply) => string | null) | null;
  /** Maximum staleness; 0 for a linearizable read. */
  readonly staleMs: number;
  /** When the leader may answer this write like a read, if it has no request ID. */
  readonly readLike: 'always' | 'if-empty' | 'never';
}

type OperationChecks = Partial<
  Pick<
    Operation,
    | 'lines'
    | 'expiryEvents'
    | 'lists'
    | 'checkAtomic'
    | 'rewrite'
    | 'onReply'
    | 'staleMs'
    | 'readLike'
  >
>;

/** Sets every field explicitly, which keeps the checkers' hot paths monomorphic. */
const operation = (
  write: boolean,
  name: string,
  command: Command,
  checks: OperationChecks,
): Operation => {
  const {
    lines = [],
    expiryEvents = [],
    lists = null,
    checkAtomic = null,
    rewrite = null,
    onReply = null,
    staleMs = 0,
    readLike = 'never',
  } = checks;
  return {
    name,
    command,
    write,
    lines,
    expiryEvents,
    lists,
    checkAtomic,
    rewrite,
    onReply,
    staleMs,
    readLike,
  };
};

export const read = (name: string, command: Command, checks: OperationChecks): Operation =>
  operation(false, name, command, checks);

export const write = (name: string, command: Command, checks: OperationChecks): Operation =>
  operation(true, name, command, checks);

/** Builds a single-key operation with one history line. */
export function singleKeyOp(
  name: string,
  key: string,
  args: readonly string[],
  out: (reply: Reply) => HistoryOut,
  command = buildCommand(name, [key, ...args]),
): Operation {
  const lines = [{ op: name, key, args, out }];
  const make = name === 'get' ? read : write;
  return make(name, command, { lines });
}

export const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');
export const toText = (value: Uint8Array): string => Buffer.from(value).toString('latin1');

export const buildCommand = (name: string, args: readonly string[], database = 0): Command => ({
  name,
  database,
  args: args.map(latin1),
});

/** Encodes a transaction as the RESP server does for MULTI … EXEC. */
export const buildExec = (
  commands: readonly Command[],
  watched: readonly Watched[] = [],
): Command => encodeExec({ watched, commands }, 0);

// Reply parsers.

export function itemOut(reply: Reply): HistoryOut {
  const value = replyValue(reply);
  return value === undefined ? {} : { value };
}

/** Parses the reply of SET or RKV.SET. */
export const writtenOut = (reply: Reply): HistoryOut => ({
  applied: reply === 'OK' || replyCount(replyAt(reply, 0)) === 1,
});

/** Parses the reply of an unconditional SET with GET. */
export const previousOut = (reply: Reply): HistoryOut => ({
  applied: true,
  previous: replyValue(reply) ?? null,
});

export const numberOut = (reply: Reply): HistoryOut => ({ value: String(replyCount(reply)) });

export const lengthOut = (reply: Reply): HistoryOut => ({ length: Number(reply) });

export const deletedOut = (reply: Reply): HistoryOut => ({ applied: replyCount(reply) === 1 });

/** Returns a value or score, null if absent, or undefined for another reply type. */
export function replyValue(reply: Reply | undefined): string | null | undefined {
  if (reply === null) return null;
  if (reply instanceof Uint8Array) return toText(reply);
  return typeof reply === 'object' && 'value' in reply ? String(reply.value) : undefined;
}

/** Returns the items of any aggregate, or null for another reply type. */
export function replyItems(reply: Reply | undefined): readonly Reply[] | null {
  if (isArrayReply(reply)) return reply;
  return typeof reply === 'object' && reply !== null && 'items' in reply ? reply.items : null;
}

export const replyAt = (reply: Reply | undefined, index: number): Reply | undefined =>
  replyItems(reply)?.[index];

export const replyValues = (reply: Reply | undefined): string[] | null =>
  replyItems(reply)?.map((item) => String(replyValue(item))) ?? null;

/** Returns the coverage counter for the reply of an EXEC with watched keys. */
export const watchCounter = (reply: Reply): string =>
  isArrayReply(reply) ? 'exec: committed with watch' : 'exec: aborted by watch';

/**
 * Applies `out` to one reply within an EXEC. Returns null if the EXEC aborted or that command
 * failed.
 */
export function inExec<T>(
  index: number,
  out: (reply: Reply) => T | null,
): (reply: Reply) => T | null {
  return (reply) => {
    const item = replyAt(reply, index);
    return item === undefined || isErrorReply(item) ? null : out(item);
  };
}

export const replyCount = (reply: Reply | undefined): number | null =>
  typeof reply === 'number' || typeof reply === 'bigint' ? Number(reply) : null;

/** Parses an HGETALL reply. Returns null for another reply type. */
export function replyFields(reply: Reply | undefined): ReadonlyMap<string, string> | null {
  const items = replyItems(reply);
  if (items === null) return null;
  const fields = new Map<string, string>();
  for (let index = 0; index + 1 < items.length; index += 2) {
    const [name, value] = [replyValue(items[index]), replyValue(items[index + 1])];
    if (typeof name === 'string' && typeof value === 'string') fields.set(name, value);
  }
  return fields;
}
