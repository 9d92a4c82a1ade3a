/** Command specs, which drive validation, routing, execution, COMMAND and the reference. */
import type { Reply } from '../../api/reply.js';
import type { BucketRange } from '../../shard/descriptor.js';
import type { Txn } from '../handler/txn.js';
import type { Access } from './access.js';

/** Flags reported by COMMAND INFO in Redis 7. */
export type CommandFlag =
  | 'write'
  | 'readonly'
  | 'denyoom'
  | 'admin'
  | 'pubsub'
  | 'noscript'
  | 'blocking'
  | 'loading'
  | 'stale'
  | 'skip_monitor'
  | 'skip_slowlog'
  | 'asking'
  | 'fast'
  | 'no_auth'
  | 'no_multi'
  | 'no_async_loading'
  | 'movablekeys'
  | 'allow_busy';

/** Key access flags reported by COMMAND GETKEYSANDFLAGS. */
export type KeyFlag =
  'RO' | 'RW' | 'OW' | 'RM' | 'ACCESS' | 'UPDATE' | 'INSERT' | 'DELETE' | 'NOT_KEY';

export type CommandGroup =
  | 'bitmap'
  | 'cluster'
  | 'connection'
  | 'generic'
  | 'geo'
  | 'hash'
  | 'hyperloglog'
  | 'json'
  | 'list'
  | 'pubsub'
  | 'rkv'
  | 'scripting'
  | 'search'
  | 'sentinel'
  | 'server'
  | 'set'
  | 'sorted-set'
  | 'stream'
  | 'string'
  | 'transactions';

/**
 * Keys are at `first`, `first + step`, and so on up to `last`. As in Redis, the command name is
 * position 0 and negative positions count from the end.
 */
export interface KeyPositions {
  readonly first: number;
  readonly last: number;
  readonly step: number;
  readonly flags: readonly KeyFlag[];
  /** Flags of the keys after the first, if different. */
  readonly otherKeyFlags?: readonly KeyFlag[];
}

/** The arguments after the command and subcommand names. The key of GET is `args[0]`. */
export type Args = readonly Uint8Array[];

/** What COMMAND and the generated reference report about a command. */
export interface BaseSpec {
  /** Lowercase. In the command table, a subcommand includes its container: `object|encoding`. */
  readonly name: string;
  /** Includes the command and subcommand names. A negative arity is a minimum. */
  readonly arity: number;
  readonly flags: readonly CommandFlag[];
  /** Absent if the command has no keys. */
  readonly keys?: KeyPositions;
  /**
   * Returns the indexes in `args` of keys whose positions vary (a count, STORE). Called after the
   * arity check. Returns null for invalid arguments, which the handler then reports.
   */
  readonly movableKeys?: (args: Args) => readonly number[] | null;
  /** Computes key flags that depend on the arguments. */
  readonly keyFlags?: (args: Args) => readonly KeyFlag[];
  /** Returns the indexes of the arguments to redact in MONITOR, SLOWLOG and the audit log. */
  readonly secrets?: (args: Args) => readonly number[];
  /** Together with `flags`, determines the ACL categories. See `toAclCommand`. */
  readonly group: CommandGroup;
  /** The Redis version that added the command. */
  readonly since: string;
  readonly complexity: string;
  readonly summary: string;
  /** The argument synopsis. HELP shows it for subcommands, and the reference for rkv's own commands. */
  readonly usage?: string;
  /** Differences from Redis, for the generated reference. */
  readonly differs?: string;
}

/**
 * Parses the arguments and executes the command. The arity has been checked.
 *
 * @throws {CommandError} To fail the command and roll back its writes.
 */
export type Handler = (txn: Txn, args: Args) => Reply;

/** How the router runs a keyspace-wide command. */
export type KeyspacePlan =
  /** On the shard that owns a bucket. */
  | { readonly kind: 'bucket'; readonly bucket: number }
  | {
      readonly kind: 'all-shards';
      /** Set if no other buckets can contribute to the reply. */
      readonly buckets?: BucketRange;
      /** Whether the shards iterate over keys. Few such commands run at once. */
      readonly isScan: boolean;
      readonly merge: (replies: readonly Reply[]) => Reply;
    };

/** A data command. The `write` flag sends it through the log; `denyoom` rejects it on a full disk. */
export interface CommandSpec extends BaseSpec {
  /** Absent for the commands that a transaction cannot call, such as RKV.EXEC, RKV.SCAN and FT.SEARCH. */
  readonly handler?: Handler;
  /** Replaces `handler` outside transactions. Validates the arguments, throwing `CommandError`. */
  readonly plan?: (args: Args) => KeyspacePlan;
  /** May access keys that its arguments do not name, so a pipeline runs nothing alongside it. */
  readonly hasUndeclaredKeys?: true;
  /**
   * Returns the indexes in `args` of the keys that may be written, if the key flags cannot tell them
   * from those that are only read. Returns null for invalid arguments.
   */
  readonly writtenKeys?: (args: Args) => ReadonlySet<number> | null;
  /** Exempts a call of a `denyoom` command from being rejected on a nearly full disk. */
  readonly allowsFullDisk?: (args: Args) => boolean;
  /** Takes elements from a key, and is only a read if that key is missing. See `isReadLike`. */
  readonly isPop?: true;
  /** Writes whenever it succeeds, so a call that fails has only read. See `isReadLike`. */
  readonly isReadLikeOnError?: true;
  /** Reads or changes the catalog of indexes. Such a command must pass through the `SearchRouter`. */
  readonly usesCatalog?: true;
  /** Limits its own work, and is exempt from the budget. */
  readonly isBounded?: true;
  /** The keys and channels needed, if they do not follow from `keys`. May throw `CommandError`. */
  readonly accesses?: (args: Args) => Iterable<Access>;
}

export const oneKey = (...flags: KeyFlag[]) => ({ first: 1, last: 1, step: 1, flags });
export const subcommandKey = (...flags: KeyFlag[]) => ({ first: 2, last: 2, step: 1, flags });
/** No key has a fixed position. See `movableKeys`. */
export const movable = (...flags: KeyFlag[]) => ({ first: 0, last: 0, step: 0, flags });

/** The keys of typical commands. */
export const KEY_SPECS = {
  /** The reply contains or is derived from the value. */
  READ: oneKey('RO', 'ACCESS'),
  /** The reply reveals only metadata, such as existence, type or size. */
  READ_METADATA: oneKey('RO'),
  /** Modifies the value without returning it. */
  UPDATE: oneKey('RW', 'UPDATE'),
  READ_AND_UPDATE: oneKey('RW', 'ACCESS', 'UPDATE'),
  /** Replaces the value without reading it. */
  OVERWRITE: oneKey('OW', 'UPDATE'),
  INSERT: oneKey('RW', 'INSERT'),
  REMOVE: oneKey('RW', 'DELETE'),
  POP: oneKey('RW', 'ACCESS', 'DELETE'),
  /** Pops from the first key and inserts into the second, like LMOVE. */
  SOURCE_AND_DESTINATION: {
    ...oneKey('RW', 'ACCESS', 'DELETE'),
    last: 2,
    otherKeyFlags: ['RW', 'INSERT'],
  },
  /** Overwrites the first key and reads the others, like SUNIONSTORE. */
  DESTINATION_AND_SOURCES: { ...oneKey('OW', 'UPDATE'), otherKeyFlags: ['RO', 'ACCESS'] },
  /** For commands whose keys all follow an argument such as `numkeys`. */
  MOVABLE_READ: movable('RO', 'ACCESS'),
  MOVABLE_POP: movable('RW', 'ACCESS', 'DELETE'),
} satisfies Record<string, KeyPositions>;

export const isWrite = (spec: BaseSpec): boolean => spec.flags.includes('write');

const nameTokens = (spec: CommandSpec): number => (spec.name.includes('|') ? 2 : 1);

/** `argc` includes the command and subcommand names. A negative arity is a minimum. */
export const allowsArgc = (arity: number, argc: number): boolean =>
  arity < 0 ? argc >= -arity : argc === arity;

export const fitsArity = (spec: CommandSpec, args: Args): boolean =>
  allowsArgc(spec.arity, args.length + nameTokens(spec));

/** Returns the indexes in `args` of a command's keys. The arity must have been checked. */
export const keyIndexes = (spec: CommandSpec, args: Args): readonly number[] =>
  spec.movableKeys?.(args) ?? fixedKeyIndexes(spec, args, nameTokens(spec));

/** Expands `spec.keys`. `offset` is the number of name tokens that precede `args`. */
export function fixedKeyIndexes(spec: BaseSpec, args: Args, offset: number): readonly number[] {
  if (spec.keys === undefined || spec.keys.first === 0) return [];
  const { first, last, step } = spec.keys;
  const end = last < 0 ? args.length + last : last - offset;
  const start = first - offset;
  // Growing the array would take most of the time if there are very many keys.
  const indexes = new Array<number>(Math.max(0, Math.floor((end - start) / step) + 1));
  for (let i = 0; i < indexes.length; i++) indexes[i] = start + i * step;
  return indexes;
}

/**
 * Returns the group and flags of a typical command, from which its ACL categories follow.
 *
 * @param access - `write-denyoom` is a write that can add data, and is rejected on a full disk.
 * @param speed - The ACL category, `@fast` or `@slow`. `fast` also sets the flag of that name.
 */
export function flagsAndAcl(
  group: CommandGroup,
  access: 'read' | 'write' | 'write-denyoom',
  speed: 'fast' | 'slow',
): Pick<BaseSpec, 'group' | 'flags'> {
  const flags: CommandFlag[] = [access === 'read' ? 'readonly' : 'write'];
  if (access === 'write-denyoom') flags.push('denyoom');
  if (speed === 'fast') flags.push('fast');
  return { group, flags };
}

/** Like `flagsAndAcl`, for a command that Redis does not have. Its `since` is rkv's version. */
export const rkvCommand = (...flags: CommandFlag[]) =>
  ({ group: 'rkv', since: '1.0.0', flags }) as const;
