/**
 * `rkv migrate follow` writes import batches: an RKV.EXEC whose first member is RKV.IMPORT. Such a batch
 * is all-or-nothing, and sees expired data as alive. See docs/internals/migration.md.
 */

import { PROBE_DATABASE } from '../../api/limits.js';
import { bulk, isErrorReply, OK, type Reply } from '../../api/reply.js';
import { EMPTY_BYTES, toByteKey } from '../../common/bytes.js';
import { ERRORS } from '../../common/errors.js';
import { mapToReplies } from '../handler/bulk.js';
import { CommandError } from '../handler/errors.js';
import type { Txn } from '../handler/txn.js';
import { SCAN_ALL } from '../spec/access.js';
import { arg } from '../spec/args.js';
import { type Args, type CommandSpec, rkvCommand } from '../spec/spec.js';

export const IMPORT = 'rkv.import';

/**
 * Holds the import's ID, a space and the checkpoint. It is in slot 0, to which commands without keys
 * are routed.
 */
export const CHECKPOINT_KEY = { database: PROBE_DATABASE, key: bulk('{06S}import') } as const;

/** The arguments of RKV.IMPORT. */
export interface ImportHeader {
  readonly id: number;
  /** An empty `expected` means that the import has no checkpoint yet. */
  readonly checkpoint: { readonly expected: Uint8Array; readonly next: Uint8Array } | null;
}

export const MISPLACED_IMPORT = new CommandError(
  'ERR RKV.IMPORT must be the first command of an RKV.EXEC',
  'USAGE',
);
const IMPORT_CONFLICT = new CommandError(`ERR ${ERRORS.IMPORT_CONFLICT.help}`, 'IMPORT_CONFLICT');

function parseImportId(args: Args): number {
  const text = toByteKey(arg(args, 0));
  if (/^[1-9]\d{0,9}$/.test(text)) return Number(text);
  throw new CommandError('ERR the import ID must be a positive integer', 'USAGE');
}

/** @throws {CommandError} `USAGE`. */
export function parseImportHeader(args: Args): ImportHeader {
  const id = parseImportId(args);
  const [, expected, next] = args;
  if (expected === undefined) return { id, checkpoint: null };
  // A batch that kept the checkpoint would be taken for a duplicate.
  if (!next?.length || args.length > 3 || Buffer.compare(expected, next) === 0)
    throw new CommandError(
      'ERR the expected checkpoint must be followed by a different, non-empty one',
      'USAGE',
    );
  return { id, checkpoint: { expected, next } };
}

const openCheckpoint = (txn: Txn) => txn.key(CHECKPOINT_KEY.key, CHECKPOINT_KEY.database);
const idPrefix = (id: number): Buffer => bulk(`${id} `);

function readCheckpoint(txn: Txn, id: number): Uint8Array | null {
  const stored = openCheckpoint(txn).value();
  const prefix = idPrefix(id);
  return prefix.equals(stored.subarray(0, prefix.length)) ? stored.subarray(prefix.length) : null;
}

/**
 * Advances the checkpoint and runs the members after RKV.IMPORT, unless the batch was applied before.
 *
 * With a checkpoint, every member's reply is OK. The importer cannot foresee how large the real replies
 * are, as with LPOP, and they must not make the batch exceed a limit.
 *
 * @throws {CommandError} `IMPORT_CONFLICT`, or the first error of a member.
 */
export function runImport<Member extends { readonly kind: string; readonly name?: string }>(
  txn: Txn,
  { id, checkpoint }: ImportHeader,
  members: readonly Member[],
  run: (member: Member) => Reply,
): Reply {
  if (checkpoint !== null) {
    const stored = readCheckpoint(txn, id) ?? EMPTY_BYTES;
    if (Buffer.compare(stored, checkpoint.next) === 0) return [OK];
    if (Buffer.compare(stored, checkpoint.expected) !== 0) throw IMPORT_CONFLICT;
    openCheckpoint(txn).setString(Buffer.concat([idPrefix(id), checkpoint.next]), null);
  }
  return mapToReplies(txn, members, (member, index): Reply => {
    let reply: Reply;
    try {
      reply = index === 0 ? OK : run(member);
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      reply = error.reply;
    }
    if (!isErrorReply(reply)) return checkpoint === null ? reply : OK;
    const name = member.name ?? member.kind;
    throw new CommandError(
      `ERR import command ${index} (${name}) failed: ${reply.text}`,
      reply.code,
    );
  });
}

export const IMPORT_COMMANDS: readonly CommandSpec[] = [
  {
    name: IMPORT,
    arity: -2,
    ...rkvCommand('write', 'noscript', 'no_multi'),
    hasUndeclaredKeys: true,
    complexity: 'O(1)',
    summary:
      'As the first command of RKV.EXEC, makes it a batch of an import and advances the checkpoint.',
    usage: 'id [expected next]',
    accesses: () => [{ kind: 'write-all' }, SCAN_ALL],
    handler() {
      throw MISPLACED_IMPORT;
    },
  },
  {
    name: 'rkv.checkpoint',
    arity: 2,
    ...rkvCommand('readonly', 'noscript'),
    hasUndeclaredKeys: true,
    complexity: 'O(1)',
    summary: 'Returns the checkpoint of an import, or null if it has none.',
    usage: 'id',
    accesses: () => [SCAN_ALL],
    handler: (txn, args) => readCheckpoint(txn, parseImportId(args)),
  },
];
