/**
 * Inside MULTI: a command is looked at and put into the queue; EXEC runs it (rows/transactions).
 */
import { MAX_REQUEST_BYTES } from '../../common/limits.js';
import type { Client } from './client.js';
import type { Command as Parsed } from './codec/command.js';
import type { DoorContext } from './context.js';
import { databaseOf, withinReach } from './database.js';
import { errorText, wrongArity } from './errors.js';
import type { Entry } from './registry.js';
import type { Transaction } from './transaction.js';

const ALL_KEYS =
  'ERR this command touches the keys of every shard and cannot be part of a transaction before ' +
  'the transaction layer';

/** What a queued command takes besides its arguments, about. */
const QUEUED_BYTES = 128;

const BAD_EXEC = wrongArity('exec');

/**
 * The answer to a command that was refused by its words: it spoils a transaction, and EXEC ends it.
 */
export function spoil(client: Client, problem: string): string {
  if (problem === BAD_EXEC) {
    client.endTransaction();
    return `EXECABORT Transaction discarded because of: ${problem.slice('ERR '.length)}`;
  }
  if (client.transaction !== null) client.transaction.aborted = true;
  return problem;
}

/** The error that refuses the command and spoils the transaction, or null: it is queued. */
export function enqueue(
  door: DoorContext,
  client: Client,
  entry: Entry,
  parsed: Parsed,
): string | null {
  const transaction = client.transaction as Transaction;
  const args = parsed.keep().args(entry.words);
  const problem = refusal(door, client, entry, args);
  if (problem !== null) {
    transaction.aborted = true;
    return problem;
  }
  transaction.bytes += QUEUED_BYTES;
  for (const arg of args) transaction.bytes += arg.length + 8;
  if (transaction.bytes > MAX_REQUEST_BYTES) {
    transaction.aborted = true;
    return `ERR the transaction has over ${MAX_REQUEST_BYTES} bytes`;
  }
  const { row } = entry;
  if (row.kind !== 'data') {
    if (entry.fullName === 'select') {
      const chosen = databaseOf(args[0] as Uint8Array, client.mode);
      if (typeof chosen === 'number') transaction.database = chosen;
    }
    transaction.queued.push({ entry, args, command: null });
    return null;
  }
  const translated = row.translate(args, transaction.database);
  const command = withinReach(translated, entry.fullName, client.mode);
  const refused = typeof command === 'string' ? null : door.gate.check(command);
  transaction.queued.push({
    entry,
    args,
    command: refused === null ? command : errorText(refused),
  });
  return null;
}

function refusal(
  door: DoorContext,
  client: Client,
  entry: Entry,
  args: readonly Uint8Array[],
): string | null {
  if (entry.row.flags.includes('no_multi')) return 'ERR Command not allowed inside a transaction';
  if (entry.touchesAll) return ALL_KEYS;
  return door.misdirected(client, entry, args);
}
