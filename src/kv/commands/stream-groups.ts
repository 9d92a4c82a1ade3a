/** Commands that manage consumer groups and their pending entries, and XINFO. */

import { NEWER_COMMANDS_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import { bulk, mapReply, NULL_ARRAY, OK, type Reply } from '../../api/reply.js';
import { must } from '../../common/assert.js';
import { type ByteKey, toByteKey } from '../../common/bytes.js';
import { formatInteger, INT64_MAX, parseInteger } from '../../common/decimal.js';
import { mapToReplies } from '../handler/bulk.js';
import {
  CommandError,
  NO_SUCH_KEY,
  SYNTAX_ERROR,
  subcommandSyntaxError,
} from '../handler/errors.js';
import { toClusterTime } from '../handler/time.js';
import type { Txn } from '../handler/txn.js';
import { arg, atLeastArg, int64Arg, integerArg, optionToken } from '../spec/args.js';
import {
  type Args,
  type CommandSpec,
  flagsAndAcl,
  KEY_SPECS,
  rkvCommand,
  subcommandKey,
} from '../spec/spec.js';
import { Stream } from '../types/stream.js';
import {
  type Consumer,
  ConsumerGroup,
  nextDeliveryCount,
  type PendingEntry,
} from '../types/stream-group.js';
import {
  formatId,
  MAX_ID,
  parseBound,
  parseId,
  parseInclusiveBound,
  type StreamId,
  tryParseId,
} from '../types/stream-id.js';
import {
  entryReply,
  FAST_STREAM_WRITE,
  openGroup,
  requireStream,
  SLOW_STREAM_READ,
} from './streams.js';

const KEY_REQUIRED = new CommandError(
  'ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use ' +
    'the MKSTREAM option to create an empty stream automatically.',
  'NO_SUCH_KEY',
);
const BAD_COUNT = new CommandError('ERR COUNT must be > 0');
const DEFAULT_CLAIM_COUNT = 100n;
const MAX_CLAIM_COUNT = 2n ** 59n - 1n;
/** XAUTOCLAIM examines this many pending entries for each one requested. */
const CLAIM_SCAN_FACTOR = 10;

const textArg = (args: Args, index: number): ByteKey => toByteKey(arg(args, index));

/** Opens the group of a subcommand whose arguments start with `key group`. */
function subcommandGroup(txn: Txn, args: Args, ifNoKey = KEY_REQUIRED): ConsumerGroup {
  const group = ConsumerGroup.open(requireStream(txn, args, ifNoKey), textArg(args, 1));
  if (group !== null) return group;
  throw new CommandError(
    `NOGROUP No such consumer group '${textArg(args, 1)}' for key name '${textArg(args, 0)}'`,
    'NO_SUCH_KEY',
  );
}

function requireGroup(txn: Txn, args: Args): ConsumerGroup {
  const group = openGroup(txn, args);
  if (group !== null) return group;
  throw new CommandError(
    `NOGROUP No such key '${textArg(args, 0)}' or consumer group '${textArg(args, 1)}'`,
    'NO_SUCH_KEY',
  );
}

function parseGroupOptions(
  args: Args,
  subcommand: 'CREATE' | 'SETID',
): { createsStream: boolean; entriesRead: bigint | null } {
  let createsStream = false;
  let entriesRead = -1n;
  for (let i = 3; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'MKSTREAM' && subcommand === 'CREATE') createsStream = true;
    else if (token === 'ENTRIESREAD' && i + 1 < args.length) entriesRead = int64Arg(args, ++i);
    else throw subcommandSyntaxError('XGROUP', subcommand);
    if (entriesRead < -1n)
      throw new CommandError('ERR value for ENTRIESREAD must be positive or -1');
  }
  return { createsStream, entriesRead: entriesRead === -1n ? null : entriesRead };
}

/** Returns a consumer, creating and reporting it if necessary. */
export function openConsumer(txn: Txn, group: ConsumerGroup, name: ByteKey): Consumer {
  if (group.consumer(name) === null) group.stream.key.notify('xgroup-createconsumer');
  return group.ensureConsumer(name, txn.now);
}

/** A released entry satisfies any minimum idle time. */
const idleMs = (txn: Txn, entry: PendingEntry): number =>
  entry.consumer === null ? Infinity : Math.max(txn.now - entry.deliveredAt, 0);

/** Returns the time in Unix milliseconds. Redis reports 0 for a released entry. */
const deliveryTime = (txn: Txn, entry: PendingEntry): number =>
  entry.consumer === null ? 0 : entry.deliveredAt + txn.wallOffsetMs;

function pendingSummary(group: ConsumerGroup): Reply {
  const [first] = group.pendingEntries({ limit: 1 });
  const [last] = group.pendingEntries({ limit: 1, reverse: true });
  if (first === undefined || last === undefined) return [0, null, null, NULL_ARRAY];
  const owners = group
    .consumers()
    .filter(({ pendingCount }) => pendingCount > 0)
    .map(({ name, pendingCount }) => [bulk(name), formatInteger(pendingCount)]);
  return [group.pendingCount, formatId(first.id), formatId(last.id), owners];
}

function xpending(txn: Txn, args: Args): Reply {
  if (args.length === 2) return pendingSummary(requireGroup(txn, args));
  if (args.length < 5 || args.length > 8) throw SYNTAX_ERROR;
  const hasIdle = optionToken(args[2]) === 'IDLE';
  const minIdleMs = hasIdle ? integerArg(args, 3) : 0;
  const range = args.slice(hasIdle ? 4 : 2);
  const count = integerArg(range, 2);
  const query = {
    start: parseBound(arg(range, 0), 'start'),
    end: parseBound(arg(range, 1), 'end'),
    limit: hasIdle ? Infinity : count,
    consumer: range[3] && toByteKey(range[3]),
  };
  const replies: Reply[] = [];
  for (const entry of requireGroup(txn, args).pendingEntries(query)) {
    if (replies.length >= count) break;
    const { id, consumer, deliveryCount } = entry;
    const idle = idleMs(txn, entry);
    if (idle >= minIdleMs)
      replies.push([
        formatId(id),
        bulk(consumer ?? ''),
        consumer === null ? -1 : idle,
        deliveryCount,
      ]);
  }
  return replies;
}

/** The arguments of XCLAIM or XAUTOCLAIM. */
class Claim {
  readonly consumer: ByteKey;
  readonly minIdleMs: number;
  deliveredAt: number;
  /** Replaces the delivery count, unless it is negative. */
  retryCount = -1n;
  justId = false;
  force = false;
  lastId: StreamId = 0n;

  constructor(txn: Txn, args: Args, command: string) {
    this.consumer = textArg(args, 2);
    this.minIdleMs = Number(claimInteger(args, 3, 'min-idle-time', command));
    this.deliveredAt = txn.now;
  }
}

function claimInteger(args: Args, index: number, label: string, command = 'XCLAIM'): bigint {
  const value = parseInteger(arg(args, index));
  if (value === null) throw new CommandError(`ERR Invalid ${label} argument for ${command}`);
  return value;
}

/**
 * Claims those of the entries that qualify, and drops the pending entries whose stream entries were deleted.
 *
 * @returns The IDs of each kind, in the given order.
 */
function claimEntries(
  txn: Txn,
  group: ConsumerGroup,
  ids: readonly StreamId[],
  claim: Claim,
): { claimed: StreamId[]; deleted: StreamId[] } {
  const { consumer, deliveredAt, retryCount, justId } = claim;
  const areStored = ids.map((id) => group.stream.has(id));
  const areClaimed = ids.map(() => false);
  group.updatePending(ids, (pending, id, index) => {
    if (!areStored[index]) return null;
    if (pending === null ? !claim.force : idleMs(txn, pending) < claim.minIdleMs) return pending;
    areClaimed[index] = true;
    const earlier = pending?.deliveryCount ?? 1n;
    const deliveries = justId ? earlier : nextDeliveryCount(earlier);
    return { id, consumer, deliveredAt, deliveryCount: retryCount < 0n ? deliveries : retryCount };
  });
  const claimed = ids.filter((_, i) => areClaimed[i]);
  if (claimed.length > 0) group.ensureConsumer(consumer, txn.now).activeAt = txn.now;
  return { claimed, deleted: ids.filter((_, i) => !areStored[i]) };
}

const claimedReply = (txn: Txn, stream: Stream, ids: readonly StreamId[], claim: Claim): Reply =>
  mapToReplies(txn, ids, (id) =>
    claim.justId ? formatId(id) : entryReply(must(stream.entry(id), 'claimed entry')),
  );

function parseClaimOptions(txn: Txn, options: Args, claim: Claim): void {
  for (let i = 0; i < options.length; i++) {
    const token = optionToken(options[i]);
    const withValue = i + 1 < options.length ? token : '';
    const integer = (): bigint => claimInteger(options, ++i, `${token} option`);
    if (token === 'FORCE') claim.force = true;
    else if (token === 'JUSTID') claim.justId = true;
    else if (withValue === 'IDLE') claim.deliveredAt = txn.now - Number(integer());
    else if (withValue === 'TIME') claim.deliveredAt = Number(integer()) - txn.wallOffsetMs;
    else if (withValue === 'RETRYCOUNT') claim.retryCount = integer();
    else if (withValue === 'LASTID') claim.lastId = parseId(arg(options, ++i));
    else throw new CommandError(`ERR Unrecognized XCLAIM option '${textArg(options, i)}'`);
  }
  if (claim.deliveredAt + txn.wallOffsetMs < 0 || claim.deliveredAt > txn.now)
    claim.deliveredAt = txn.now;
}

function xclaim(txn: Txn, args: Args): Reply {
  const group = requireGroup(txn, args);
  const claim = new Claim(txn, args, 'XCLAIM');
  const ids: StreamId[] = [];
  for (const text of args.slice(4)) {
    const id = tryParseId(text);
    if (id === null) break;
    ids.push(id);
  }
  parseClaimOptions(txn, args.slice(4 + ids.length), claim);
  if (claim.lastId > group.lastDeliveredId) group.lastDeliveredId = claim.lastId;
  openConsumer(txn, group, claim.consumer).seenAt = txn.now;
  const { claimed } = claimEntries(txn, group, ids, claim);
  group.save();
  return claimedReply(txn, group.stream, claimed, claim);
}

function xautoclaim(txn: Txn, args: Args): Reply {
  const claim = new Claim(txn, args, 'XAUTOCLAIM');
  let start = parseBound(arg(args, 4), 'start');
  let count = DEFAULT_CLAIM_COUNT;
  for (let i = 5; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'JUSTID') claim.justId = true;
    else if (token === 'COUNT') count = int64Arg(args, ++i, BAD_COUNT);
    else throw SYNTAX_ERROR;
    if (count < 1n || count > MAX_CLAIM_COUNT) throw BAD_COUNT;
  }
  const group = requireGroup(txn, args);
  openConsumer(txn, group, claim.consumer).seenAt = txn.now;
  const claimed: StreamId[] = [];
  const deleted: StreamId[] = [];
  let maxExamined = Number(count) * CLAIM_SCAN_FACTOR;
  // Each round examines as many entries as are still wanted, so that it cannot find too many.
  for (;;) {
    const limit = Math.min(maxExamined, Number(count) - claimed.length - deleted.length);
    const ids = group.pendingIds({ start, limit: limit + 1 });
    const [next] = ids.splice(limit);
    const round = claimEntries(txn, group, ids, claim);
    for (const id of round.claimed) claimed.push(id);
    for (const id of round.deleted) deleted.push(id);
    maxExamined -= limit;
    start = next ?? 0n;
    if (next === undefined || limit === 0) break;
  }
  group.save();
  return [formatId(start), claimedReply(txn, group.stream, claimed, claim), deleted.map(formatId)];
}

// XNACK.

/** What each mode makes of an entry's delivery count. */
const RELEASE_MODES = new Map<string, (count: bigint) => bigint>([
  ['SILENT', (count) => (count > 0n ? count - 1n : count)],
  ['FAIL', (count) => count],
  ['FATAL', () => INT64_MAX],
]);
const BAD_ID_COUNT = new CommandError('ERR numids must be a positive integer');

/** Parses what follows the mode. */
function parseReleaseOptions(options: Args) {
  let idTexts: Args | undefined;
  let retryCount: bigint | undefined;
  let force = false;
  for (let i = 0; i < options.length; i++) {
    const token = optionToken(options[i]);
    const withValue = i + 1 < options.length ? token : '';
    if (token === 'FORCE') force = true;
    else if (withValue === 'RETRYCOUNT') {
      retryCount = int64Arg(options, ++i);
      if (retryCount < 0n) throw new CommandError('ERR Invalid RETRYCOUNT value, must be >= 0');
    } else if (withValue === 'IDS') {
      const count = atLeastArg(options, ++i, 1, BAD_ID_COUNT);
      idTexts = options.slice(i + 1, i + 1 + count);
      if (idTexts.length < count) throw new CommandError("ERR number of IDs doesn't match numids");
      i += count;
    } else throw new CommandError(`ERR Unrecognized XNACK option '${textArg(options, i)}'`);
  }
  if (idTexts === undefined) throw new CommandError('ERR syntax error, expected IDS keyword');
  return { ids: idTexts.map((text) => parseId(text)), retryCount, force };
}

function xnack(txn: Txn, args: Args): Reply {
  txn.requireClusterVersion(NEWER_COMMANDS_CLUSTER_VERSION, 'XNACK');
  const group = requireGroup(txn, args);
  const adjustCount = RELEASE_MODES.get(optionToken(args[2]));
  if (adjustCount === undefined) throw new CommandError('ERR mode must be SILENT, FAIL, or FATAL');
  const { ids, retryCount, force } = parseReleaseOptions(args.slice(3));
  let released = 0;
  const firstOrder = group.lastReleaseOrder + 1;
  group.updatePending(ids, (pending, id, index) => {
    if (pending === null && !(force && group.stream.has(id))) return null;
    released++;
    const deliveryCount = retryCount ?? adjustCount(pending?.deliveryCount ?? 0n);
    return { id, consumer: null, order: firstOrder + index, deliveryCount };
  });
  group.save();
  return released;
}

// XINFO.

const DEFAULT_FULL_COUNT = 10;
const ITEM_STEPS = 24;

type Properties = Record<string, Reply>;

/** Property names are constants, so their encodings are shared. */
const encodedNames = new Map<string, Buffer>();

function propertiesReply(txn: Txn, properties: Properties): Reply {
  const items: Reply[] = [];
  for (const name in properties) {
    if (!encodedNames.has(name)) encodedNames.set(name, bulk(name));
    items.push(encodedNames.get(name) as Buffer, properties[name] as Reply);
  }
  txn.charge(items.length * ITEM_STEPS);
  return mapReply(items);
}

const streamCounters = (stream: Stream): Properties => ({
  length: stream.length,
  'radix-tree-keys': Math.ceil(stream.length / stream.entriesPerNode),
  'radix-tree-nodes': Math.ceil(stream.length / stream.entriesPerNode) + 1,
  'last-generated-id': formatId(stream.lastId),
  'max-deleted-entry-id': formatId(stream.maxDeletedId),
  'entries-added': BigInt.asIntN(64, stream.entriesAdded),
  'recorded-first-entry-id': formatId(stream.firstId),
});

const groupPosition = (group: ConsumerGroup): Properties => ({
  'last-delivered-id': formatId(group.lastDeliveredId),
  'entries-read': group.entriesRead,
  lag: group.lag,
});

function groupDetails(txn: Txn, group: ConsumerGroup, limit: number): Reply {
  const { wallOffsetMs } = txn;
  return propertiesReply(txn, {
    name: bulk(group.name),
    ...groupPosition(group),
    'pel-count': group.pendingCount,
    pending: Array.from(group.pendingEntries({ limit }), (entry) => [
      formatId(entry.id),
      bulk(entry.consumer ?? ''),
      deliveryTime(txn, entry),
      entry.deliveryCount,
    ]),
    consumers: group.consumers().map(({ name, seenAt, activeAt, pendingCount }) =>
      propertiesReply(txn, {
        name: bulk(name),
        'seen-time': seenAt + wallOffsetMs,
        'active-time': activeAt === null ? -1 : activeAt + wallOffsetMs,
        'pel-count': pendingCount,
        pending: Array.from(group.pendingEntries({ consumer: name, limit }), (entry) => [
          formatId(entry.id),
          deliveryTime(txn, entry),
          entry.deliveryCount,
        ]),
      }),
    ),
  });
}

function parseFullLimit(args: Args): number {
  const hasCount = args.length === 4 && optionToken(args[2]) === 'COUNT';
  if (optionToken(args[1]) !== 'FULL' || (args.length > 2 && !hasCount))
    throw subcommandSyntaxError('XINFO', 'STREAM');
  const count = hasCount ? integerArg(args, 3) : -1;
  return count < 0 ? DEFAULT_FULL_COUNT : count || Infinity;
}

const xgroup = (change: 'INSERT' | 'UPDATE' | 'DELETE') => ({
  ...flagsAndAcl('stream', change === 'INSERT' ? 'write-denyoom' : 'write', 'slow'),
  keys: subcommandKey('RW', change),
  since: '5.0.0',
  complexity: 'O(log N)',
});
const XINFO = { ...SLOW_STREAM_READ, keys: subcommandKey('RO', 'ACCESS') };

export const STREAM_GROUP_COMMANDS: readonly CommandSpec[] = [
  {
    ...xgroup('INSERT'),
    name: 'xgroup|create',
    arity: -5,
    summary: 'Creates a consumer group.',
    usage: 'key group id | $ [MKSTREAM] [ENTRIESREAD count]',
    handler(txn, args) {
      const { createsStream, entriesRead } = parseGroupOptions(args, 'CREATE');
      const key = txn.key(arg(args, 0));
      if (!key.exists && !createsStream) throw KEY_REQUIRED;
      const stream = Stream.open(txn, key) ?? Stream.create(txn, key);
      const id = optionToken(args[2]) === '$' ? stream.lastId : parseId(arg(args, 2));
      if (ConsumerGroup.open(stream, textArg(args, 1)) !== null)
        throw new CommandError('BUSYGROUP Consumer Group name already exists');
      const group = ConsumerGroup.create(stream, textArg(args, 1));
      group.lastDeliveredId = id;
      group.entriesRead = entriesRead;
      group.save();
      key.notify('xgroup-create');
      return OK;
    },
  },
  {
    ...xgroup('UPDATE'),
    name: 'xgroup|setid',
    arity: -5,
    summary: 'Sets the ID after which a group continues reading.',
    usage: 'key group id | $ [ENTRIESREAD count]',
    handler(txn, args) {
      const { entriesRead } = parseGroupOptions(args, 'SETID');
      const group = subcommandGroup(txn, args);
      group.lastDeliveredId =
        optionToken(args[2]) === '$' ? group.stream.lastId : parseInclusiveBound(arg(args, 2));
      group.entriesRead = entriesRead;
      group.save();
      group.stream.key.notify('xgroup-setid');
      return OK;
    },
  },
  {
    ...xgroup('DELETE'),
    name: 'xgroup|destroy',
    arity: 4,
    summary: 'Deletes a consumer group.',
    usage: 'key group',
    handler(txn, args) {
      const group = ConsumerGroup.open(requireStream(txn, args, KEY_REQUIRED), textArg(args, 1));
      group?.destroy();
      group?.stream.key.notify('xgroup-destroy');
      return group === null ? 0 : 1;
    },
  },
  {
    ...xgroup('INSERT'),
    name: 'xgroup|createconsumer',
    arity: 5,
    since: '6.2.0',
    summary: 'Adds a consumer to a group.',
    usage: 'key group consumer',
    handler(txn, args) {
      const group = subcommandGroup(txn, args);
      if (group.consumer(textArg(args, 2)) !== null) return 0;
      openConsumer(txn, group, textArg(args, 2));
      group.save();
      return 1;
    },
  },
  {
    ...xgroup('DELETE'),
    name: 'xgroup|delconsumer',
    arity: 5,
    complexity: 'O(N) with N pending entries of the consumer',
    summary: 'Deletes a consumer and its pending entries.',
    usage: 'key group consumer',
    handler(txn, args) {
      const group = subcommandGroup(txn, args);
      if (group.consumer(textArg(args, 2)) === null) return 0;
      const pendingCount = group.deleteConsumer(textArg(args, 2));
      group.save();
      group.stream.key.notify('xgroup-delconsumer');
      return pendingCount;
    },
  },
  {
    ...FAST_STREAM_WRITE,
    name: 'xack',
    arity: -4,
    keys: KEY_SPECS.UPDATE,
    complexity: 'O(log N) for each ID',
    summary: 'Acknowledges entries, so that they are no longer pending.',
    handler(txn, args) {
      const group = openGroup(txn, args);
      if (group === null) return 0;
      const acknowledged = group.acknowledge(args.slice(2).map((text) => parseId(text)));
      group.save();
      return acknowledged.filter(Boolean).length;
    },
  },
  {
    ...SLOW_STREAM_READ,
    name: 'xpending',
    arity: -3,
    keys: KEY_SPECS.READ,
    complexity: 'O(N) with N pending entries examined, or N consumers for the summary',
    summary: 'Lists or summarizes the unacknowledged entries of a group.',
    handler: xpending,
  },
  {
    ...FAST_STREAM_WRITE,
    name: 'xclaim',
    arity: -6,
    keys: KEY_SPECS.UPDATE,
    complexity: 'O(log N) for each ID',
    summary: 'Assigns pending entries to another consumer.',
    handler: xclaim,
  },
  {
    ...FAST_STREAM_WRITE,
    name: 'xautoclaim',
    arity: -6,
    keys: KEY_SPECS.REMOVE,
    since: '6.2.0',
    complexity: 'O(N) with N the count',
    summary: 'Finds idle pending entries and assigns them to another consumer.',
    handler: xautoclaim,
  },
  {
    ...FAST_STREAM_WRITE,
    name: 'xnack',
    arity: -7,
    keys: KEY_SPECS.UPDATE,
    since: '8.8.0',
    complexity: 'O(log N) for each ID',
    summary: 'Releases pending entries, so that any consumer can claim them at once.',
    usage: 'key group SILENT | FAIL | FATAL IDS count id [id ...] [RETRYCOUNT count] [FORCE]',
    handler: xnack,
  },
  {
    name: 'rkv.xsetreleased',
    arity: 6,
    ...rkvCommand('write', 'denyoom', 'fast'),
    keys: KEY_SPECS.UPDATE,
    complexity: 'O(log N)',
    summary: 'Sets a pending entry that XNACK has released. Used by `rkv import`.',
    usage: 'key group id order delivery-count',
    handler(txn, args) {
      const group = requireGroup(txn, args);
      const id = parseId(arg(args, 2));
      const [order, deliveryCount] = [integerArg(args, 3), int64Arg(args, 4)];
      if (order < 0 || deliveryCount < 0n) throw SYNTAX_ERROR;
      group.putPending([{ id, consumer: null, order, deliveryCount }]);
      group.save();
      group.indexDangling([id]);
      return OK;
    },
  },
  {
    name: 'rkv.xsetpending',
    arity: 7,
    ...rkvCommand('write', 'denyoom', 'fast'),
    keys: KEY_SPECS.UPDATE,
    complexity: 'O(log N)',
    summary: 'Sets a pending entry of a consumer group. Used by `rkv import`.',
    usage: 'key group consumer id delivered-unix-ms delivery-count',
    // Unlike XCLAIM with FORCE, this also works for an entry that has been trimmed or deleted.
    handler(txn, args) {
      const group = requireGroup(txn, args);
      const deliveryCount = int64Arg(args, 5);
      if (deliveryCount < 0n) throw SYNTAX_ERROR;
      const id = parseId(arg(args, 3));
      const consumer = openConsumer(txn, group, textArg(args, 2)).name;
      const deliveredAt = Math.min(toClusterTime(txn, integerArg(args, 4)), txn.now);
      group.putPending([{ id, consumer, deliveredAt, deliveryCount }]);
      group.save();
      group.indexDangling([id]);
      return OK;
    },
  },
  {
    ...XINFO,
    name: 'xinfo|stream',
    arity: -3,
    complexity: 'O(N) with N groups and items returned',
    summary: 'Describes a stream.',
    usage: 'key [FULL [COUNT count]]',
    differs:
      'There is no radix tree; its two counters are derived from the length. The reply has the fields of Redis 7.4.',
    handler(txn, args) {
      const stream = requireStream(txn, args);
      const groups = ConsumerGroup.all(stream);
      if (args.length === 1) {
        const first = stream.entry(stream.firstId);
        const last = stream.lastEntry();
        return propertiesReply(txn, {
          ...streamCounters(stream),
          groups: groups.length,
          'first-entry': first && entryReply(first),
          'last-entry': last && entryReply(last),
        });
      }
      const limit = parseFullLimit(args);
      return propertiesReply(txn, {
        ...streamCounters(stream),
        entries: stream.entries(0n, MAX_ID, limit).map(entryReply),
        groups: groups.map((group) => groupDetails(txn, group, limit)),
      });
    },
  },
  {
    ...XINFO,
    name: 'xinfo|groups',
    arity: 3,
    complexity: 'O(N) with N groups',
    summary: 'Lists the consumer groups of a stream.',
    usage: 'key',
    handler: (txn, args) =>
      ConsumerGroup.all(requireStream(txn, args)).map((group) =>
        propertiesReply(txn, {
          name: bulk(group.name),
          consumers: group.consumerCount,
          pending: group.pendingCount,
          ...groupPosition(group),
        }),
      ),
  },
  {
    ...XINFO,
    name: 'xinfo|consumers',
    arity: 4,
    complexity: 'O(N) with N consumers',
    summary: 'Lists the consumers of a group.',
    usage: 'key group',
    handler: (txn, args) =>
      subcommandGroup(txn, args, NO_SUCH_KEY)
        .consumers()
        .map(({ name, pendingCount, seenAt, activeAt }) =>
          propertiesReply(txn, {
            name: bulk(name),
            pending: pendingCount,
            idle: Math.max(txn.now - seenAt, 0),
            inactive: activeAt === null ? -1 : Math.max(txn.now - activeAt, 0),
          }),
        ),
  },
];
