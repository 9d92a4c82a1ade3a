/** Validates and queues commands inside MULTI. EXEC is in `commands/transactions.ts`. */
import { MAX_REQUEST_BYTES } from '../../common/limits.js';
import type { Client } from './client.js';
import type { Command as Parsed } from './codec/command.js';
import type { DoorContext } from './context.js';
import { databaseOf, withinReach } from './database.js';
import { errorText, wrongArity } from './errors.js';
import type { Entry } from './registry.js';
import type { Transaction } from './transaction.js';

const ALL_KEYS =
  'ERR this command touches the keys of every shard and cannot be part of a transaction; run ' +
  'it outside MULTI';

/** Approximate memory per queued command, excluding its arguments. */
const QUEUED_BYTES = 128;

const BAD_EXEC = wrongArity('exec');

/**
 * Aborts any open transaction after an invalid command, or discards it after an invalid EXEC.
 * Returns the error to send.
 */
export function spoil(client: Client, problem: string): string {
  if (problem === BAD_EXEC) {
    client.endTransaction();
    return `EXECABORT Transaction discarded because of: ${problem.slice('ERR '.length)}`;
  }
  if (client.transaction !== null) client.transaction.aborted = true;
  return problem;
}

/** Queues a command and returns null, or aborts the transaction and returns the error. */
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
    return (
      `ERR the transaction exceeds ${MAX_REQUEST_BYTES} bytes; split it into smaller ` +
      'transactions'
    );
  }
  const { row } = entry;
  if (row.kind !== 'data') {
    if (entry.fullName === 'select') {
      const chosen = databaseOf(args[0] as Uint8Array, client.mode);
      if (typeof chosen === 'number') transaction.database = chosen;
    }
    transaction.queued.push({ fullName: entry.fullName, args, command: null });
    return null;
  }
  const translated = row.translate(args, transaction.database);
  const command = withinReach(translated, entry.fullName, client.mode);
  const refused = typeof command === 'string' ? null : door.gate.check(command);
  transaction.queued.push({
    fullName: entry.fullName,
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
