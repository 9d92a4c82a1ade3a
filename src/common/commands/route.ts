/**
 * Splits multi-key commands and merges their replies: by shard in the router, and by bucket during
 * apply.
 */
import { must } from '../assert.js';
import { MAX_REPLY_BYTES, PROBE_DATABASE } from '../limits.js';
import type { PageItem, Reply } from '../reply.js';
import { ITEM_OVERHEAD_BYTES } from '../reply.js';
import type { Command } from '../request.js';
import { decodeExec, parseTransaction } from './exec.js';
import { integerOption, isProblem, parseOptions } from './grammar.js';
import { parseInteger } from '../decimal.js';
import type { CommandSpec, Positional } from './spec.js';
import { specByCode } from './table.js';

/** One part of a command: what goes to `group`, and which of the command's keys it has. */
export interface CommandPart {
  readonly group: number;
  readonly command: Command;
  /** Numbers of the keys in the whole command, ascending; null: all of them. */
  readonly positions: readonly number[] | null;
}

export interface ReplyPart {
  readonly reply: Reply;
  readonly positions: readonly number[] | null;
}

/**
 * Number of keys of a command that one key stands for, or that is taken apart by key: of routing
 * `one`, `keys`, or 0 for one that goes to every shard or to a bucket.
 */
export function keyCount(spec: CommandSpec, args: readonly Uint8Array[]): number {
  if (spec.routing === 'shards' || spec.routing === 'bucket') return 0;
  return spec.repeats ? args.length / spec.positionals.length : 1;
}

/** The key with this number in a command of `keyCount`. */
export const keyAt = (
  spec: CommandSpec,
  args: readonly Uint8Array[],
  position: number,
): Uint8Array => args[position * spec.positionals.length] as Uint8Array;

const isKey = (positional: Positional | undefined): boolean => positional?.type === 'key';

/** The keys of a `atomic` row, in the order of its words; of a transaction, all that it meets. */
function atomicKeys(spec: CommandSpec, args: readonly Uint8Array[]): readonly Uint8Array[] {
  if (spec.nests) {
    const transaction = decodeExec(args);
    if (transaction === null) return [];
    const keys = transaction.watched.map(({ key }) => key);
    for (const { code, args: inner } of transaction.commands) {
      // not spread: a call takes only so many arguments
      for (const key of commandKeys(must(specByCode(code), `command ${code}`), inner))
        keys.push(key);
    }
    return keys;
  }
  const { positionals, tail } = spec;
  return args.filter((_arg, i) => {
    if (spec.repeats) return isKey(positionals[i % positionals.length]);
    if (i < positionals.length || tail === undefined) return isKey(positionals[i]);
    return isKey(tail[(i - positionals.length) % tail.length]);
  });
}

/** Returns the keys of a validated command, including duplicates. */
export function commandKeys(spec: CommandSpec, args: readonly Uint8Array[]): readonly Uint8Array[] {
  if (spec.routing === 'atomic') return atomicKeys(spec, args);
  const count = keyCount(spec, args);
  const keys: Uint8Array[] = [];
  for (let i = 0; i < count; i++) keys.push(keyAt(spec, args, i));
  return keys;
}

/** Takes a command of routing `one` or `keys` apart; groups in the order of their first key. */
export function splitCommand(
  spec: CommandSpec,
  command: Command,
  groupOf: (key: Uint8Array, position: number) => number,
): readonly CommandPart[] {
  const { args } = command;
  const count = keyCount(spec, args);
  const firstGroup = groupOf(keyAt(spec, args, 0), 0);
  if (count === 1) return [{ group: firstGroup, command, positions: null }];
  const byGroup = new Map<number, number[]>([[firstGroup, [0]]]);
  for (let i = 1; i < count; i++) {
    const group = groupOf(keyAt(spec, args, i), i);
    const positions = byGroup.get(group);
    if (positions === undefined) byGroup.set(group, [i]);
    else positions.push(i);
  }
  if (byGroup.size === 1) return [{ group: firstGroup, command, positions: null }];
  const stride = spec.positionals.length;
  return Array.from(byGroup, ([group, positions]) => ({
    group,
    command: {
      ...command,
      args: positions.flatMap((i) => args.slice(i * stride, (i + 1) * stride)),
    },
    positions,
  }));
}

function sum(parts: readonly ReplyPart[]): Reply {
  let value = 0n;
  for (const { reply } of parts) {
    if (reply.kind !== 'integer') return reply;
    value += reply.value;
  }
  return { kind: 'integer', value };
}

function inOrder(parts: readonly ReplyPart[]): Reply {
  const items: Reply[] = [];
  for (const { reply, positions } of parts) {
    if (reply.kind !== 'list') return reply;
    reply.items.forEach((item, i) => {
      items[positions === null ? i : must(positions[i], 'position')] = item;
    });
  }
  return { kind: 'list', items };
}

/** How many of the items one reply can carry, at least one: shards bound their own pages alone. */
function fitting(items: readonly PageItem[]): number {
  let bytes = 0;
  const over = items.findIndex(({ key, value }, i) => {
    bytes += ITEM_OVERHEAD_BYTES + key.length + value.length;
    return i > 0 && bytes > MAX_REPLY_BYTES;
  });
  return over === -1 ? items.length : over;
}

/**
 * One page out of the shards' pages. A shard that is not done has said nothing about keys behind
 * its `next`, so the page ends before the nearest of these, or at a limit: of keys, or of bytes.
 */
function pages(spec: CommandSpec, command: Command, parts: readonly ReplyPart[]): Reply {
  const options = parseOptions(spec, command.args);
  if (isProblem(options)) return { kind: 'failed', code: 'SYNTAX' };
  const sign = options.has('REVERSE') ? -1 : 1;
  const order = (a: Uint8Array, b: Uint8Array): number => sign * Buffer.compare(a, b);
  let items: PageItem[] = [];
  let edge: Uint8Array | null = null;
  for (const { reply } of parts) {
    if (reply.kind !== 'page') return reply;
    for (const item of reply.items) items.push(item);
    const next = reply.next;
    if (next !== null && (edge === null || order(next, edge) < 0)) edge = next;
  }
  const end = edge;
  if (end !== null) items = items.filter((item) => order(item.key, end) <= 0);
  items.sort((a, b) => order(a.key, b.key));
  const countOnly = options.has('COUNTONLY');
  const most = countOnly ? items.length : fitting(items);
  const limit = Math.min(integerOption(options, 'LIMIT') ?? most, most);
  let next = end;
  if (items.length > limit) {
    items = items.slice(0, limit);
    next = must(items[limit - 1], 'last item').key;
  }
  if (!countOnly) return { kind: 'page', items, next };
  const cursor: Reply = next === null ? { kind: 'null' } : { kind: 'bytes', bytes: next };
  return {
    kind: 'list',
    items: [{ kind: 'integer', value: BigInt(items.length) }, cursor],
  };
}

/**
 * One of the shards' keys, each with odds as its shard has keys. Every shard answers a list of its
 * number of keys and one of them; the command's first argument is the random number that decides.
 */
function oneOf(command: Command, parts: readonly ReplyPart[]): Reply {
  const found: { keys: bigint; reply: Reply }[] = [];
  let total = 0n;
  for (const { reply } of parts) {
    if (reply.kind !== 'list') return reply;
    const [keys, key] = reply.items;
    if (keys?.kind !== 'integer' || key === undefined || key.kind === 'null') continue;
    found.push({ keys: keys.value, reply: key });
    total += keys.value;
  }
  const seed = parseInteger(command.args[0] as Uint8Array) ?? 0n;
  let at = total === 0n ? 0n : BigInt.asUintN(64, seed) % total;
  for (const { keys, reply } of found) {
    if (at < keys) return reply;
    at -= keys;
  }
  return { kind: 'null' };
}

/**
 * The answer to the whole command. The first part that is no proper answer (`failed`, or `applied`
 * where the numbers are no longer known) is the answer. Pages go through here also when one shard
 * alone was asked.
 */
export function mergeReplies(
  spec: CommandSpec,
  command: Command,
  parts: readonly ReplyPart[],
): Reply {
  switch (spec.merge) {
    case 'only':
      return must(parts[0], 'reply').reply;
    case 'sum':
      return parts.length === 1 ? must(parts[0], 'reply').reply : sum(parts);
    case 'in-order':
      return inOrder(parts);
    case 'pages':
      return pages(spec, command, parts);
    case 'random':
      return oneOf(command, parts);
  }
}

/** Returns the spec of a validated command. */
export const getSpec = (command: Command): CommandSpec =>
  must(specByCode(command.code), `command ${command.code}`);

/**
 * Whether it makes data grow, so that a nearly full disk refuses it; of a checked command. What a
 * probe writes goes again: without it no cluster could start on such a disk to have keys deleted.
 */
export function growsData(command: Command): boolean {
  if (command.database === PROBE_DATABASE) return false;
  const spec = getSpec(command);
  return spec.nests ? parseTransaction(command).commands.some(growsData) : spec.grows;
}
