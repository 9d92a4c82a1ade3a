/**
 * A client operation: the command, and how each checker interprets its reply. Written values are
 * unique, so a read identifies the write it observed.
 */

import { encodeExec, type Watched } from '../../../src/common/commands/exec.js';
import { commandCode } from '../../../src/common/commands/table.js';
import type { Reply } from '../../../src/common/reply.js';
import type { Command } from '../../../src/common/request.js';
import type { HistoryOut } from '../../../src/tools/verify/history.js';
import type { ListStep } from '../../../src/tools/verify/list-append.js';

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

export interface Operation {
  readonly name: string;
  readonly command: Command;
  readonly write: boolean;
  readonly lines: readonly Line[];
  readonly expiryEvents: readonly ExpiryEvent[];
  /** Null if the operation touches no list. Called with null if there was no reply. */
  readonly lists: ((reply: Reply | null) => ListObservation) | null;
  /** Describes a fractured or incomplete read in the reply, or returns null. */
  readonly checkAtomic: ((reply: Reply) => string | null) | null;
  /** Called on success. May return the name of a coverage counter to increment. */
  readonly onReply: ((reply: Reply) => string | null) | null;
  /** Maximum staleness; 0 for a linearizable read. */
  readonly staleMs: number;
}

type OperationChecks = Partial<
  Pick<Operation, 'lines' | 'expiryEvents' | 'lists' | 'checkAtomic' | 'onReply' | 'staleMs'>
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
    onReply = null,
    staleMs = 0,
  } = checks;
  return { name, command, write, lines, expiryEvents, lists, checkAtomic, onReply, staleMs };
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
): Operation {
  const lines = [{ op: name, key, args, out }];
  const make = name === 'get' ? read : write;
  return make(name, buildCommand(name, [key, ...args]), { lines });
}

export const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');
export const toText = (value: Uint8Array): string => Buffer.from(value).toString('latin1');

export const buildCommand = (name: string, args: readonly string[], database = 0): Command => ({
  code: commandCode(name),
  database,
  args: args.map(latin1),
});

/** Encodes a transaction as the RESP server does for MULTI … EXEC. */
export const buildExec = (
  commands: readonly Command[],
  watched: readonly Watched[] = [],
): Command => encodeExec({ watched, commands }, 0);

// Reply parsers.

export const itemOut = (reply: Reply): HistoryOut =>
  reply.kind === 'item'
    ? { value: toText(reply.value) }
    : reply.kind === 'null'
      ? { value: null }
      : {};

export const writtenOut = (reply: Reply): HistoryOut =>
  reply.kind === 'written' ? { applied: reply.applied } : {};

export const previousOut = (reply: Reply): HistoryOut =>
  reply.kind === 'written'
    ? {
        applied: reply.applied,
        previous: reply.previous === null ? null : toText(reply.previous),
      }
    : {};

export const numberOut = (reply: Reply): HistoryOut =>
  reply.kind === 'integer' ? { value: reply.value.toString() } : {};

export const lengthOut = (reply: Reply): HistoryOut =>
  reply.kind === 'integer' ? { length: Number(reply.value) } : {};

export const deletedOut = (reply: Reply): HistoryOut =>
  reply.kind === 'integer' ? { applied: reply.value === 1n } : {};

/** Returns the value of a key or field, null if absent, or undefined for another reply type. */
export function replyValue(reply: Reply | undefined): string | null | undefined {
  switch (reply?.kind) {
    case 'item':
      return toText(reply.value);
    case 'bytes':
      return toText(reply.bytes);
    case 'null':
      return null;
    default:
      return undefined;
  }
}

/** Returns an item of a list reply. */
export const replyAt = (reply: Reply, index: number): Reply | undefined =>
  reply.kind === 'list' ? reply.items[index] : undefined;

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
    return item === undefined || item.kind === 'failed' ? null : out(item);
  };
}

export const replyCount = (reply: Reply | undefined): number | null =>
  reply?.kind === 'integer' ? Number(reply.value) : null;

/** Parses an HGETALL reply. Returns null for another reply type. */
export function replyFields(reply: Reply | undefined): ReadonlyMap<string, string> | null {
  if (reply?.kind !== 'list') return null;
  const fields = new Map<string, string>();
  for (let index = 0; index + 1 < reply.items.length; index += 2) {
    const [name, value] = [replyValue(reply.items[index]), replyValue(reply.items[index + 1])];
    if (typeof name === 'string' && typeof value === 'string') fields.set(name, value);
  }
  return fields;
}
