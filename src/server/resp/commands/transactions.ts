/**
 * MULTI, EXEC, DISCARD, WATCH, UNWATCH. What was queued becomes one command of the catalogue
 * (`exec`), so one entry of one shard decides and does all of it; WATCH remembers revisions, and
 * the same entry compares them.
 */

import { copyBytes, toByteKey } from '../../../common/bytes.js';
import { encodeExec } from '../../../common/commands/exec.js';
import { commandCode } from '../../../common/commands/table.js';
import { RkvError } from '../../../common/errors.js';
import { MAX_REPLY_BYTES, MAX_REQUEST_BYTES } from '../../../common/limits.js';
import type { Reply } from '../../../common/reply.js';
import type { Command } from '../../../common/request.js';
import { writeAnswer } from '../answer.js';
import { brokenText } from '../broken.js';
import type { Watched } from '../client.js';
import { ReplyWriter } from '../codec/reply-writer.js';
import { errorText, FAILURE_TEXT, REPLY_NOT_KEPT } from '../errors.js';
import { type Queued, Transaction } from '../transaction.js';
import { ok } from './answers.js';
import type { LocalCall } from './local-call.js';
import type { LocalRow } from './row.js';

const REV = commandCode('rev');

const LOCAL = { kind: 'local', group: 'transactions' } as const;
const FLAGS = ['noscript', 'loading', 'stale', 'fast', 'allow_busy'] as const;
const ACL = ['@fast', '@transaction'];

/** What a watched key takes besides its bytes, about. */
const WATCHED_BYTES = 128;

/** So much of a turn, then others have theirs. */
const SLICE_MS = 5;

const TOO_LONG = `ERR what this node answers in one transaction has over ${MAX_REPLY_BYTES} bytes`;

const NO_MONITOR = "ERR MONITOR isn't allowed for DENY BLOCKING client";
const ABORTED = 'EXECABORT Transaction discarded because of previous errors.';

function multi({ client, out }: LocalCall): void {
  if (client.transaction !== null) {
    out.error('ERR MULTI calls can not be nested');
    return;
  }
  client.transaction = new Transaction(client.database);
  ok(out);
}

function discard({ client, out }: LocalCall): void {
  if (client.transaction === null) {
    out.error('ERR DISCARD without MULTI');
    return;
  }
  client.endTransaction();
  ok(out);
}

/** Revisions of several databases' keys are asked for one database at a time: one is chosen. */
async function watch(call: LocalCall): Promise<void> {
  const { args, client, out } = call;
  if (client.transaction !== null) {
    out.error('ERR WATCH inside MULTI is not allowed');
    return;
  }
  const { database } = client;
  const watched = client.watched ?? new Map<string, Watched>();
  const fresh = args.filter((key) => !watched.has(`${database}:${toByteKey(key)}`));
  const bytes = fresh.reduce((sum, key) => sum + WATCHED_BYTES + key.length, client.watchedBytes);
  if (bytes > MAX_REQUEST_BYTES) {
    out.error(`ERR the watched keys have over ${MAX_REQUEST_BYTES} bytes`);
    return;
  }
  if (fresh.length > 0) {
    const answer = await call.execute({ code: REV, database, args: fresh });
    if (answer instanceof RkvError) throw answer;
    if (answer.kind !== 'list') throw new RkvError('INTERNAL', 'revisions come as a list');
    fresh.forEach((key, i) => {
      const item = answer.items[i];
      const revision = item?.kind === 'integer' ? Number(item.value) : 0;
      const name = `${database}:${toByteKey(key)}`;
      watched.set(name, { database, key: copyBytes(key), revision });
    });
  }
  client.watched = watched;
  client.watchedBytes = bytes;
  ok(out);
}

const isCommand = (command: Queued['command']): command is Command =>
  command !== null && typeof command !== 'string';

async function exec(call: LocalCall): Promise<void> {
  const { client, out } = call;
  const { transaction, watched } = client;
  if (transaction === null) {
    out.error('ERR EXEC without MULTI');
    return;
  }
  client.endTransaction();
  if (transaction.aborted) {
    out.error(ABORTED);
    return;
  }
  const commands = transaction.queued.map((one) => one.command).filter(isCommand);
  const replies = await runTogether(call, commands, [...(watched?.values() ?? [])]);
  if (typeof replies === 'string') out.error(replies);
  else if (replies === null) out.nullArray();
  else await writeAll(call, transaction.queued, replies);
}

/** Replies in order; null: a watched key has changed; a text: why nothing, or what, was done. */
async function runTogether(
  { door, client, execute }: LocalCall,
  commands: readonly Command[],
  watched: readonly Watched[],
): Promise<readonly Reply[] | string | null> {
  if (commands.length === 0 && watched.length === 0) return [];
  const command = encodeExec({ watched, commands }, client.database);
  const refused = door.gate.check(command);
  if (refused !== null) return `EXECABORT ${errorText(refused)}`;
  const answer = await execute(command);
  if (answer instanceof RkvError) return errorText(answer);
  switch (answer.kind) {
    case 'list':
      return answer.items;
    case 'null':
      return null;
    case 'failed':
      return FAILURE_TEXT[answer.code];
    case 'applied':
      return REPLY_NOT_KEPT;
    default:
      throw new RkvError('INTERNAL', `exec answered ${answer.kind}`);
  }
}

/**
 * Answers of this node are made one by one, which can take long: others have their turns between.
 * What these do may be told to this client (MONITOR), so the answer is put together apart.
 */
async function writeAll(
  call: LocalCall,
  queued: readonly Queued[],
  replies: readonly Reply[],
): Promise<void> {
  const { door, client } = call;
  const { clock, limits } = door;
  const out = new ReplyWriter(client.protocol);
  out.array(queued.length);
  let turnEnds = clock.monotonic() + SLICE_MS;
  let next = 0;
  let ownBytes = 0;
  for (const one of queued) {
    if (client.control.unsent + out.pendingBytes > limits.outputBytes) {
      client.control.destroy();
      return;
    }
    if (clock.monotonic() >= turnEnds) {
      await door.turns.next();
      if (door.clients.get(client.id) === undefined) return;
      turnEnds = clock.monotonic() + SLICE_MS;
    }
    // HELLO may have been one of them.
    out.protocol = client.protocol;
    // how long it took is not known: all of them took what EXEC did
    if (typeof one.command !== 'string') one.entry.stats.calls++;
    if (one.command === null) {
      if (ownBytes > MAX_REPLY_BYTES) out.error(TOO_LONG);
      else ownBytes += await runHere({ ...call, out }, one);
    } else if (typeof one.command === 'string') {
      one.entry.stats.rejected++;
      door.stats.onError(one.command);
      out.error(one.command);
    } else {
      const { entry, args, command } = one;
      writeAnswer(door, entry, replies[next++] as Reply, out, { args, command });
    }
  }
  for (const part of out.take()) call.out.raw(part);
}

/**
 * A command of this node inside the transaction: it runs when its turn to answer comes. How many
 * bytes it has answered.
 */
async function runHere(call: LocalCall, { entry, args }: Queued): Promise<number> {
  const { row } = entry;
  if (row.kind !== 'local') return 0;
  if (row.name === 'monitor') {
    call.out.error(NO_MONITOR);
    return 0;
  }
  const { client, door, out } = call;
  // One that fails half-way must leave one answer all the same, or every later one is off by some.
  const own = new ReplyWriter(client.protocol);
  try {
    await row.handle({ ...call, args, out: own });
    const bytes = own.pendingBytes;
    for (const part of own.take()) out.raw(part);
    return bytes;
  } catch (thrown) {
    out.error(brokenText(door, entry, thrown));
    return 0;
  }
}

export const TRANSACTION_DOOR_ROWS: readonly LocalRow[] = [
  {
    ...LOCAL,
    name: 'multi',
    arity: 1,
    flags: FLAGS,
    acl: ACL,
    since: '1.2.0',
    complexity: 'O(1)',
    summary: 'Begins a transaction: what follows is queued.',
    handle: multi,
  },
  {
    ...LOCAL,
    name: 'exec',
    arity: 1,
    flags: ['noscript', 'loading', 'stale', 'skip_slowlog'],
    acl: ['@slow', '@transaction'],
    since: '1.2.0',
    complexity: 'Depends on the commands in the transaction',
    summary: 'Runs all queued commands as one, if no watched key has changed.',
    differs:
      'All keys, watched ones too, must lie in one shard until the transaction layer (CROSSSLOT). ' +
      'A command on all keys (KEYS, DBSIZE, FLUSHALL …) cannot be queued. All LCS and BITOP in it have ' +
      'together what one alone may take.',
    waits: true,
    handle: exec,
  },
  {
    ...LOCAL,
    name: 'discard',
    arity: 1,
    flags: FLAGS,
    acl: ACL,
    since: '2.0.0',
    complexity: 'O(N) with N queued commands',
    summary: 'Drops the queued commands and what is watched.',
    handle: discard,
  },
  {
    ...LOCAL,
    name: 'watch',
    arity: -2,
    flags: FLAGS,
    keys: { first: 1, last: -1, step: 1, flags: ['RO'] },
    acl: ACL,
    since: '2.2.0',
    complexity: 'O(N) with N keys',
    summary: 'Makes the next EXEC depend on keys not changing.',
    differs:
      'A key that was not there also counts as changed when another key of its bucket (one of 256) was ' +
      'removed since: EXEC may answer null once more than Redis, never once less. What a connection ' +
      'watches has 16 MiB together, 128 bytes a key counted in.',
    waits: true,
    handle: watch,
  },
  {
    ...LOCAL,
    name: 'unwatch',
    arity: 1,
    flags: FLAGS,
    acl: ACL,
    since: '2.2.0',
    complexity: 'O(1)',
    summary: 'Forgets what is watched.',
    waits: true,
    handle: ({ client, out }) => {
      client.unwatch();
      ok(out);
    },
  },
];
