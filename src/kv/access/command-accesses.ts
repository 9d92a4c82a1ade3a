/** Derives the permissions that a data command needs from its spec and arguments. */
import { type AclCommand, CLUSTER_ADMIN } from '../../api/acl-rules.js';
import type { Access } from '../spec/access.js';
import { optionToken, unlessInvalid } from '../spec/args.js';
import { type Args, type CommandSpec, type KeyFlag, keyIndexes } from '../spec/spec.js';
import { REDIS, toAclCommand } from './categories.js';

const VALUE_OPTIONS = /^(GET|IFD?EQ|IFD?NE|INCR)$/;

const usesValue = (options: Args): boolean =>
  options.some((option) => VALUE_OPTIONS.test(optionToken(option)));

/** Overrides Redis's key flags where they hide that a command reveals or changes a value. */
function correctedFlags(name: string, args: Args): readonly KeyFlag[] | undefined {
  switch (name) {
    case 'set':
    case 'rkv.set':
      return usesValue(args.slice(2)) ? ['RW', 'ACCESS'] : ['OW'];
    case 'delex':
    case 'rkv.del':
    case 'zadd':
      return usesValue(args.slice(1)) ? ['RW', 'ACCESS'] : ['RW'];
    case 'delifeq':
    case 'xclaim':
    case 'xautoclaim':
    case 'xreadgroup':
      return ['RW', 'ACCESS'];
    default:
      return undefined;
  }
}

/** Returns null if the spec does not determine the keys. Lazy, since there may be a million. */
function declaredAccesses(spec: CommandSpec, args: Args): Iterable<Access> | null {
  const { name, keys, hasUndeclaredKeys } = spec;
  if (keys === undefined || hasUndeclaredKeys || spec.movableKeys?.(args) === null) return null;
  const firstFlags = correctedFlags(name, args) ?? spec.keyFlags?.(args) ?? keys.flags;
  return keyAccesses(args, keyIndexes(spec, args), firstFlags, keys.otherKeyFlags);
}

export function* keyAccesses(
  args: Args,
  indexes: readonly number[],
  firstFlags: readonly KeyFlag[],
  otherFlags = firstFlags,
): Iterable<Access> {
  let flags = firstFlags;
  for (const index of indexes) {
    const name = args[index] as Uint8Array;
    const isReadOnly = flags.includes('RO');
    if (!isReadOnly) yield { kind: 'write', name };
    if (isReadOnly || flags.includes('ACCESS')) yield { kind: 'read', name };
    flags = otherFlags;
  }
}

/** A command that declares nothing, or has invalid arguments, needs access to all keys. */
function dataAccesses(spec: CommandSpec, args: Args): Iterable<Access> {
  const accesses = unlessInvalid(() => spec.accesses?.(args) ?? declaredAccesses(spec, args));
  return accesses ?? [{ kind: 'unknown', action: spec.name }];
}

/**
 * Rules cannot name rkv's own commands. Each is checked as the Redis commands with the same effect,
 * so that it is no way around a denial. Those that are not listed here are for administrators.
 */
const EQUIVALENTS: ReadonlyMap<string, readonly AclCommand[]> = new Map(
  Object.entries({
    'rkv.get': [REDIS.get],
    'rkv.mget': [REDIS.mget],
    'rkv.set': [REDIS.set],
    'rkv.del': [REDIS.del],
    'rkv.scan': [REDIS.scan],
    'rkv.keyset': [REDIS.scan],
    'rkv.walk': [REDIS.scan],
    'rkv.usage': [REDIS.scan],
    'rkv.revision': [REDIS.exists],
    'rkv.xsetpending': [REDIS.xclaim],
    'rkv.xsetreleased': [REDIS.xclaim],
    'rkv.txn': [REDIS.multi, REDIS.exec],
    'rkv.txn_ro': [REDIS.multi, REDIS.exec],
  }),
);

const commandsByName = new Map(EQUIVALENTS);

/** The commands that a user must be allowed in order to run this one. */
export function aclCommands(spec: CommandSpec, args: Args): readonly AclCommand[] {
  const { name } = spec;
  if (name === 'rkv.del' && usesValue(args.slice(1))) return [REDIS.del, REDIS.get];
  let commands = commandsByName.get(name);
  if (commands === undefined) {
    commands = [spec.group === 'rkv' ? CLUSTER_ADMIN : toAclCommand(name, spec)];
    // Rules written for Redis 7.2 cannot know that these exist.
    if (name === 'delex' || name === 'delifeq') commands = [...commands, REDIS.del];
    commandsByName.set(name, commands);
  }
  return commands;
}

/** The arity must have been checked. */
export function* commandAccesses(spec: CommandSpec, args: Args): Iterable<Access> {
  yield { kind: 'run', commands: aclCommands(spec, args), firstArg: args[0] };
  yield* dataAccesses(spec, args);
}
