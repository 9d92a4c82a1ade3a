/**
 * RESP command specs, which drive dispatch, ordering, redirects, COMMAND and the generated
 * reference.
 *
 * A `data` command is translated to one internal command and routed to its shard. A `local` command
 * is handled by this node, and a `container` (CLIENT, CONFIG) groups subcommands; those two are
 * declared in `../registry.ts`.
 */
import type { FailureCode, Reply } from '../../../common/reply.js';
import type { Command } from '../../../common/request.js';
import type { ReplyWriter } from '../codec/reply-writer.js';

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
  | 'movablekeys'
  | 'allow_busy';

/** Key access flags reported by COMMAND GETKEYSANDFLAGS. */
export type KeyFlag = 'RO' | 'RW' | 'OW' | 'RM' | 'ACCESS' | 'UPDATE' | 'INSERT' | 'DELETE';

export type CommandGroup =
  | 'bitmap'
  | 'cluster'
  | 'connection'
  | 'generic'
  | 'hash'
  | 'hyperloglog'
  | 'list'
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

export interface BaseSpec {
  /** Lowercase. For a subcommand, excludes the container (`setname`). */
  readonly name: string;
  /** Includes the command and subcommand names. A negative arity is a minimum. */
  readonly arity: number;
  readonly flags: readonly CommandFlag[];
  /** Absent if the command has no keys. */
  readonly keys?: KeyPositions;
  /**
   * Finds keys whose positions depend on the arguments (a count, STORE). Called after the arity
   * check. Returns null for invalid arguments, which `translate` then reports.
   */
  readonly movableKeys?: (args: Args) => readonly number[] | null;
  /** Computes key flags that depend on the arguments. */
  readonly keyFlags?: (args: Args) => readonly KeyFlag[];
  /** Returns the indexes of the arguments to redact in MONITOR and SLOWLOG. */
  readonly secrets?: (args: Args) => readonly number[];
  /** ACL categories, including the `@`. */
  readonly acl: readonly string[];
  readonly group: CommandGroup;
  /** The Redis version that added the command. */
  readonly since: string;
  readonly complexity: string;
  readonly summary: string;
  /** The argument synopsis shown by HELP. */
  readonly usage?: string;
  /** Differences from Redis, for the generated reference. */
  readonly differs?: string;
}

/** The original request, for replies whose encoding depends on it. */
export interface DataRequest {
  readonly args: Args;
  readonly command: Command;
}

/** Excludes the reply kinds that the server encodes the same way for all commands. */
export type SuccessReply = Exclude<Reply, { readonly kind: 'failed' | 'applied' }>;

/**
 * A command routed to a shard. If it has no keys, it is keyspace-wide and acts as a pipeline
 * barrier.
 */
export interface DataSpec extends BaseSpec {
  readonly kind: 'data';
  /**
   * Returns the internal command or Redis's error text. Called after the arity check. The arguments
   * stay valid until the reply is written, so they need not be copied.
   */
  readonly translate: (args: Args, database: number) => Command | string;
  /** Writes exactly one RESP value. */
  readonly writeReply: (reply: SuccessReply, out: ReplyOut, request: DataRequest) => void;
  /** Overrides of the default error texts. */
  readonly failures?: Partial<Record<FailureCode, string>>;
  /** Writes the reply for a deduplicated retry whose original reply was not retained. */
  readonly writeApplied?: (out: ReplyOut) => void;
}

/** The destination of a reply. For an aggregate, write the header and then its items. */
export type ReplyOut = ReplyWriter;

/** A registered command without its handler, as needed by the slow log and CLIENT PAUSE. */
export interface CommandInfo {
  readonly spec: BaseSpec;
  readonly fullName: string;
  readonly writes: boolean;
  readonly stats: CommandStats;
}

/** Counters for INFO commandstats. Time is measured from arrival to completion. */
export interface CommandStats {
  calls: number;
  microseconds: number;
  rejected: number;
  failed: number;
}
