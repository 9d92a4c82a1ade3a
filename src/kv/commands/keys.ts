/** Commands on keys of any type. */
import { MAX_USER_DATABASE } from '../../api/limits.js';
import { bulk, OK, type Reply } from '../../api/reply.js';
import { storedBytes } from '../../storage/store/encoding/records.js';
import { KEY_STEPS } from '../handler/budget.js';
import { CommandError, NO_SUCH_KEY, SYNTAX_ERROR } from '../handler/errors.js';
import { type Key, TYPE_NAMES } from '../handler/txn.js';
import { arg, boundedArg, integerArg, optionToken } from '../spec/args.js';
import {
  type Args,
  type CommandSpec,
  flagsAndAcl,
  KEY_SPECS,
  subcommandKey,
} from '../spec/spec.js';
import { valueType } from '../types/registry.js';
import { deleteAndNotify } from './notify.js';

const SAME_KEY = new CommandError('ERR source and destination objects are the same');

function databaseArg(args: Args, index: number): number {
  const database = Number(boundedArg(args, index, -(2n ** 31n), 2n ** 31n - 1n));
  if (database >= 0 && database <= MAX_USER_DATABASE) return database;
  throw new CommandError('ERR DB index is out of range', 'OUT_OF_RANGE');
}

function moveAndNotify(source: Key, target: Key, command: 'rename' | 'move'): void {
  target.moveFrom(source);
  // As in Redis, the target is new even if it replaces a key.
  target.notify('new');
  source.notify(`${command}_from`);
  target.notify(`${command}_to`);
}

const renameCommand = (name: string, replaces: boolean, summary: string): CommandSpec => ({
  name,
  arity: 3,
  ...flagsAndAcl('generic', 'write', replaces ? 'slow' : 'fast'),
  keys: { ...KEY_SPECS.POP, last: 2, otherKeyFlags: ['OW', replaces ? 'UPDATE' : 'INSERT'] },
  since: '1.0.0',
  complexity: 'O(1) within a hash tag, otherwise O(N) with N elements',
  summary,
  handler(txn, args) {
    const source = txn.key(arg(args, 0));
    if (!source.exists) throw NO_SUCH_KEY;
    const target = txn.key(arg(args, 1));
    const isRenamed = target !== source && (replaces || !target.exists);
    if (isRenamed) moveAndNotify(source, target, 'rename');
    return replaces ? OK : Number(isRenamed);
  },
});

const deleteCommand = (name: string, speed: 'fast' | 'slow', since: string): CommandSpec => ({
  name,
  arity: -2,
  ...flagsAndAcl('generic', 'write', speed),
  keys: { first: 1, last: -1, step: 1, flags: ['RM', 'DELETE'] },
  since,
  complexity: 'O(N) with N keys',
  summary: 'Deletes keys. Collections are reclaimed in the background.',
  handler(txn, args) {
    txn.expect(args.length * KEY_STEPS);
    let deleted = 0;
    for (const keyName of args) if (deleteAndNotify(txn.key(keyName))) deleted++;
    return deleted;
  },
});

const existsCommand = (name: string, since: string): CommandSpec => ({
  name,
  arity: -2,
  ...flagsAndAcl('generic', 'read', 'fast'),
  keys: { ...KEY_SPECS.READ_METADATA, last: -1 },
  since,
  complexity: 'O(N) with N keys',
  summary: 'Counts how many of the given keys exist.',
  handler(txn, args) {
    txn.expect(args.length * KEY_STEPS);
    return args.filter((keyName) => txn.key(keyName).exists).length;
  },
});

const objectCommand = (
  name: string,
  since: string,
  summary: string,
  describe: (key: Key) => Reply,
): CommandSpec => ({
  name: `object|${name}`,
  arity: 3,
  ...flagsAndAcl('generic', 'read', 'slow'),
  keys: subcommandKey('RO'),
  since,
  complexity: 'O(1)',
  summary,
  usage: '<key>',
  handler(txn, args) {
    const key = txn.key(arg(args, 0));
    return key.exists ? describe(key) : null;
  },
});

export const KEY_COMMANDS: readonly CommandSpec[] = [
  deleteCommand('del', 'slow', '1.0.0'),
  deleteCommand('unlink', 'fast', '4.0.0'),
  existsCommand('exists', '1.0.0'),
  { ...existsCommand('touch', '3.2.1'), differs: 'Access times are not tracked.' },
  {
    name: 'type',
    arity: 2,
    ...flagsAndAcl('generic', 'read', 'fast'),
    keys: KEY_SPECS.READ_METADATA,
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Returns the type of a key.',
    handler: (txn, args) => TYPE_NAMES[txn.key(arg(args, 0)).type] as string,
  },
  renameCommand('rename', true, 'Renames a key, replacing the destination.'),
  renameCommand('renamenx', false, 'Renames a key if the destination does not exist.'),
  {
    name: 'copy',
    arity: -3,
    ...flagsAndAcl('generic', 'write-denyoom', 'slow'),
    keys: { ...KEY_SPECS.READ, last: 2, otherKeyFlags: ['OW', 'UPDATE'] },
    since: '6.2.0',
    complexity: 'O(N) with N bytes in the value',
    summary: 'Copies the value and expiry of a key.',
    handler(txn, args) {
      let { database } = txn;
      let replace = false;
      for (let i = 2; i < args.length; i++) {
        const token = optionToken(args[i]);
        if (token === 'REPLACE') replace = true;
        else if (token === 'DB') database = databaseArg(args, ++i);
        else throw SYNTAX_ERROR;
      }
      const source = txn.key(arg(args, 0));
      const target = txn.key(arg(args, 1), database);
      if (source === target) throw SAME_KEY;
      if (!source.exists || (target.exists && !replace)) return 0;
      target.copyFrom(source);
      target.notify('new');
      target.notify('copy_to');
      return 1;
    },
  },
  {
    name: 'move',
    arity: 3,
    ...flagsAndAcl('generic', 'write', 'fast'),
    keys: KEY_SPECS.READ_AND_UPDATE,
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Moves a key to another database, unless it exists there.',
    handler(txn, args) {
      const source = txn.key(arg(args, 0));
      const target = txn.key(arg(args, 0), databaseArg(args, 1));
      if (source === target) throw SAME_KEY;
      if (!source.exists || target.exists) return 0;
      moveAndNotify(source, target, 'move');
      return 1;
    },
  },
  {
    ...objectCommand(
      'encoding',
      '2.2.3',
      'Returns the encoding that Redis would use for the value.',
      (key) => bulk(valueType(key.type).encoding(key)),
    ),
    differs:
      'Derived from the current value and the default thresholds. It does not affect storage.',
  },
  objectCommand('refcount', '2.2.3', 'Returns 1.', () => 1),
  objectCommand('idletime', '2.2.3', 'Returns 0, since access times are not tracked.', () => 0),
  {
    ...objectCommand('freq', '4.0.0', 'Fails, since access frequencies are not tracked.', () => {
      throw new CommandError(
        'ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that ' +
          'when switching between policies at runtime LRU and LFU data will take some time to adjust.',
      );
    }),
    differs: 'Always fails for an existing key, since access frequencies are not tracked.',
  },
  {
    name: 'memory|usage',
    arity: -3,
    ...flagsAndAcl('server', 'read', 'slow'),
    keys: subcommandKey('RO'),
    since: '4.0.0',
    complexity: 'O(1)',
    summary: 'Returns the stored size of a key per replica, in bytes.',
    usage: '<key> [SAMPLES <count>]',
    differs: 'Reports the uncompressed size on disk, excluding caches. SAMPLES is ignored.',
    handler(txn, args) {
      for (let i = 1; i < args.length; i += 2) {
        if (optionToken(args[i]) !== 'SAMPLES' || integerArg(args, i + 1) < 0) throw SYNTAX_ERROR;
      }
      const key = txn.key(arg(args, 0));
      return key.exists ? storedBytes(arg(args, 0), key) : null;
    },
  },
];
