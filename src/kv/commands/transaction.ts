/**
 * RKV.EXEC and RKV.ONCE, with which clients send a batch and a command with an idempotency key. They
 * have no handlers, because they are parsed into requests of their own kinds (see kv/request.ts).
 * RKV.ATOMIC makes a batch all-or-nothing.
 */

// biome-ignore lint/correctness/noNodejsModules: hashing is deterministic and does no I/O.
import { createHash } from 'node:crypto';
import { IDEMPOTENCY_DATABASE, MAX_VALUE_BYTES } from '../../api/limits.js';
import { bulk, isErrorReply, OK, type Reply, replyBytes } from '../../api/reply.js';
import { type Command, IDEMPOTENCY_WINDOW_MS, ONCE, requestBytes } from '../../api/request.js';
import { toByteKey } from '../../common/bytes.js';
import { formatInteger } from '../../common/decimal.js';
import { ITEMS_PER_STEP, type Steps } from '../../common/steps.js';
import type { EpochMs } from '../../common/time.js';
import { REDIS } from '../access/categories.js';
import { decodeReply, encodeReply } from '../entry/reply.js';
import { mapToReplies } from '../handler/bulk.js';
import { CommandError, SYNTAX_ERROR } from '../handler/errors.js';
import type { Txn } from '../handler/txn.js';
import { run } from '../spec/access.js';
import { arg, integerArg } from '../spec/args.js';
import { type Args, type CommandSpec, rkvCommand } from '../spec/spec.js';

export const EXEC = 'rkv.exec';
/** As the first member of a batch, makes a failed member roll back the whole batch. */
export const ATOMIC = 'rkv.atomic';
export const MISPLACED_ATOMIC = new CommandError(
  'ERR RKV.ATOMIC must be the first command of an RKV.EXEC',
  'USAGE',
);

/** A key and the number that RKV.REVISION returned for it. */
export interface Watched {
  readonly database: number;
  readonly key: Uint8Array;
  readonly revision: number;
}

/** The arguments of RKV.EXEC. Each command has its own database. */
interface ExecArgs {
  readonly watched: readonly Watched[];
  readonly commands: readonly Command[];
}

export function encodeExec({ watched, commands }: ExecArgs, database: number): Command {
  const args: Uint8Array[] = [formatInteger(watched.length)];
  for (const watch of watched)
    args.push(formatInteger(watch.database), watch.key, formatInteger(watch.revision));
  for (const { database, name, args: values } of commands) {
    args.push(formatInteger(database), bulk(name), formatInteger(values.length));
    for (const value of values) args.push(value);
  }
  return { name: EXEC, database, args };
}

/** @throws {CommandError} If the arguments are malformed or batches are nested. */
export function* decodeExec(args: Args): Steps<ExecArgs> {
  let at = 0;
  const number = (max: number, min = 0): number => {
    const value = integerArg(args, at++);
    if (value < min || value > max) throw SYNTAX_ERROR;
    return value;
  };
  const watched: Watched[] = [];
  for (let left = number(args.length); left > 0; left--) {
    const database = number(255);
    const key = arg(args, at++);
    const revision = number(Number.MAX_SAFE_INTEGER, Number.MIN_SAFE_INTEGER);
    watched.push({ database, key, revision });
    if (watched.length % ITEMS_PER_STEP === 0) yield;
  }
  const commands: Command[] = [];
  while (at < args.length) {
    const database = number(255);
    const name = toByteKey(arg(args, at++)).toLowerCase();
    if (name === EXEC) throw SYNTAX_ERROR;
    const count = number(args.length - at - 1);
    commands.push({ name, database, args: args.slice(at, at + count) });
    at += count;
    if (commands.length % ITEMS_PER_STEP === 0) yield;
  }
  return { watched, commands };
}

/**
 * Runs the members after RKV.ATOMIC.
 *
 * @throws {CommandError} The first error of a member, which discards the writes of all.
 */
export function runAtomic<Member>(
  txn: Txn,
  members: readonly Member[],
  run: (member: Member) => Reply,
): Reply {
  return mapToReplies(txn, members, (member, index): Reply => {
    const reply = index === 0 ? OK : run(member);
    if (isErrorReply(reply)) throw new CommandError(reply.text, reply.code);
    return reply;
  });
}

const HASHED_BYTES_PER_STEP = 4;
const KEY_REUSED = new CommandError(
  'ERR the idempotency key was already used for a different request',
  'CONFLICT',
);

const REPLY_NOT_STORABLE = new CommandError(
  `ERR the reply to a request with an idempotency key is limited to ${MAX_VALUE_BYTES} bytes; nothing was written`,
  'REPLY_TOO_LARGE',
);

const fingerprintOf = ({ name, database, args }: Command): Buffer =>
  createHash('sha256')
    .update(encodeReply([name, database, args]))
    .digest();

/**
 * Runs a command unless the key was used before. The command's fingerprint and reply are stored as an
 * expiring key in a hidden database, in the same transaction as the write. They therefore survive
 * whatever the write survives.
 *
 * @throws {CommandError} `CONFLICT` if the key was used for a different command.
 */
export function runOnce(txn: Txn, idempotencyKey: Uint8Array, command: Command): Reply {
  txn.charge(requestBytes(command) / HASHED_BYTES_PER_STEP);
  const fingerprint = fingerprintOf(command);
  const record = txn.key(idempotencyKey, IDEMPOTENCY_DATABASE);
  if (record.exists) {
    const stored = record.value();
    if (!fingerprint.equals(stored.subarray(0, fingerprint.length))) throw KEY_REUSED;
    return decodeReply(stored.subarray(fingerprint.length));
  }
  // Errors are recorded too: a delayed duplicate must not succeed after the caller saw a failure.
  const reply = txn.call(command);
  if (fingerprint.length + replyBytes(reply) > MAX_VALUE_BYTES) throw REPLY_NOT_STORABLE;
  const expiresAt = (txn.now + IDEMPOTENCY_WINDOW_MS) as EpochMs;
  record.setString(Buffer.concat([fingerprint, encodeReply(reply)]), expiresAt);
  return reply;
}

export const TRANSACTION_COMMANDS: readonly CommandSpec[] = [
  {
    name: EXEC,
    arity: -2,
    ...rkvCommand('write', 'noscript', 'no_multi'),
    complexity: 'The sum of its commands',
    summary: 'Runs commands atomically, unless a watched key has changed.',
    usage: 'numwatched [db key revision ...] [db command numargs [arg ...] ...]',
  },
  {
    name: ATOMIC,
    arity: 1,
    ...rkvCommand('write', 'noscript', 'no_multi'),
    complexity: 'O(1)',
    summary:
      'As the first command of RKV.EXEC, makes it write nothing and return the error if a command fails.',
    accesses: () => [run(REDIS.exec)],
    handler() {
      throw MISPLACED_ATOMIC;
    },
  },
  {
    name: ONCE,
    arity: -4,
    ...rkvCommand('write', 'noscript', 'no_multi'),
    hasUndeclaredKeys: true,
    complexity: 'That of the command',
    summary: 'Runs a command once. For an hour, repeating the request returns the first reply.',
    usage: 'idempotency-key command arg [arg ...]',
  },
  {
    name: 'rkv.revision',
    arity: -2,
    ...rkvCommand('readonly', 'fast'),
    keys: { first: 1, last: -1, step: 1, flags: ['RO'] },
    complexity: 'O(N) with N keys',
    summary:
      "Returns each key's revision for RKV.EXEC to watch. For a missing key, it is 0 or negative.",
    usage: 'key [key ...]',
    handler: (txn, args) => args.map((name) => txn.key(name).watchRevision),
  },
];
