/** String commands that expose revisions. The TypeScript, gRPC and HTTP APIs are built on them. */

import { READ_ONLY_TXN, TXN } from '../../api/conditional-txn.js';
import type { ItemReply, Reply, WriteReply } from '../../api/reply.js';
import { mapToReplies } from '../handler/bulk.js';
import { SYNTAX_ERROR } from '../handler/errors.js';
import { toUnixTime } from '../handler/time.js';
import { JSON_DOCUMENT, type Key, STRING, type Txn, TYPE_NAMES } from '../handler/txn.js';
import { arg, optionToken } from '../spec/args.js';
import { type CommandSpec, KEY_SPECS, oneKey, rkvCommand } from '../spec/spec.js';
import { txnCommand } from './conditional-txn.js';
import { get as jsonGet } from './json.js';
import { deleteAndNotify } from './notify.js';
import { meetsCondition, setWithOptions } from './strings.js';

/** Reads a string, or the text of a JSON document. */
function itemReply(txn: Txn, name: Uint8Array): ItemReply | null {
  const key = txn.key(name);
  const isDocument = key.type === JSON_DOCUMENT;
  if (!isDocument && !key.holds(STRING)) return null;
  const expiresAt = key.expiresAt === null ? null : toUnixTime(txn, key.expiresAt);
  return isDocument
    ? [jsonGet(txn, [name]) as Uint8Array, key.revision, expiresAt, TYPE_NAMES[JSON_DOCUMENT]!]
    : [key.value(), key.revision, expiresAt];
}

const writeReply = (applied: boolean, key: Key, previous: Uint8Array | null = null): WriteReply => [
  Number(applied),
  applied || key.exists ? key.revision : 0,
  previous,
];

export const RKV_COMMANDS: readonly CommandSpec[] = [
  {
    name: 'rkv.get',
    arity: 2,
    ...rkvCommand('readonly', 'fast'),
    keys: KEY_SPECS.READ,
    usage: 'key',
    complexity: 'O(1)',
    summary:
      'Returns the value, revision and expiry (Unix time in milliseconds) of a string. For a JSON document, also its type.',
    handler: (txn, args) => itemReply(txn, arg(args, 0)) as Reply,
  },
  {
    name: 'rkv.mget',
    arity: -2,
    ...rkvCommand('readonly', 'fast'),
    keys: { ...KEY_SPECS.READ, last: -1 },
    usage: 'key [key ...]',
    complexity: 'O(N) with N keys',
    summary: 'Like RKV.GET for several keys.',
    handler: (txn, args) => mapToReplies(txn, args, (name) => itemReply(txn, name) as Reply),
  },
  {
    name: 'rkv.set',
    arity: -3,
    ...rkvCommand('write', 'denyoom'),
    keys: KEY_SPECS.READ_AND_UPDATE,
    usage: 'key value [IFREV revision] [options of SET]',
    complexity: 'O(1)',
    summary: 'Sets a key. Returns 1 if applied, its revision, and the previous value with GET.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      const { applied, previous } = setWithOptions(txn, key, args, 'rkv.set');
      return writeReply(applied, key, previous);
    },
  },
  {
    name: 'rkv.del',
    arity: -2,
    ...rkvCommand('write', 'fast'),
    keys: oneKey('RM', 'DELETE'),
    usage: 'key [IFEQ value | IFREV revision]',
    complexity: 'O(1)',
    summary: 'Deletes a key if a condition holds. Replies like RKV.SET.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      if (args.length > 1) {
        const condition = optionToken(args[1]);
        if (args.length !== 3 || (condition !== 'IFEQ' && condition !== 'IFREV'))
          throw SYNTAX_ERROR;
        if (!meetsCondition(txn, key, condition, arg(args, 2))) return writeReply(false, key);
      }
      return writeReply(deleteAndNotify(key), key);
    },
  },
  txnCommand(
    TXN,
    false,
    'Runs operations if all comparisons hold: GET key, PUT key value ttl-ms (0 for none), DELETE key, INCREMENT key amount.',
  ),
  txnCommand(READ_ONLY_TXN, true, 'Like RKV.TXN, with GET as the only operation.'),
];
