/**
 * The RESP command registry and the context passed to local command handlers. They share a file
 * because their types are mutually recursive: handlers such as COMMAND and INFO inspect the
 * registry.
 */

import type { AclCommand } from '../api/acl-rules.js';
import type { Reply } from '../api/reply.js';
import type { Command } from '../api/request.js';
import type { Subscriptions } from '../cluster/pubsub/subscriptions.js';
import type { RoutedResponse } from '../cluster/router/types.js';
import { assert, must } from '../common/assert.js';
import type { RateLimitedLog } from '../common/logging/rate-limited-log.js';
import type { Semaphore } from '../common/semaphore.js';
import { toAclCommand } from '../kv/access/categories.js';
import { wrongArityText } from '../kv/handler/errors.js';
import type { Request } from '../kv/request.js';
import {
  type Args,
  allowsArgc,
  type BaseSpec,
  type CommandSpec,
  fixedKeyIndexes,
} from '../kv/spec/spec.js';
import { unsupportedCommandText, unsupportedReason } from '../kv/spec/unsupported.js';
import type { ClientPool } from '../server/client-pool.js';
import type { AclLog } from './admin/acl-log.js';
import type { ClientPause } from './admin/pause.js';
import type { Settings } from './admin/settings.js';
import type { Slowlog } from './admin/slowlog.js';
import { type CommandInfo, newCommandStats, type RespStats } from './admin/stats.js';
import type { Command as Parsed } from './codec/command.js';
import type { ReplyWriter } from './codec/reply-writer.js';
import type { BlockedCommand, Client, Clients } from './connection/client.js';
import type { InputQuota } from './connection/input-quota.js';
import type { SpoolPool } from './connection/spool-pool.js';
import type { Tracking } from './tracking.js';
import type { RespLimits, RespServerOptions } from './types.js';

export interface RegisteredCommand extends CommandInfo {
  readonly spec: RespSpec;
  readonly acl: AclCommand;
  /** Number of tokens before the arguments: 2 for a subcommand. */
  readonly nameTokens: 1 | 2;
  readonly isKeyspaceWide: boolean;
  /** Argument index of the key of a single-key command; otherwise -1. */
  readonly singleKeyIndex: number;
  readonly subcommands: ReadonlyMap<string, RegisteredCommand> | null;
  /** The subcommands in declaration order. */
  readonly subentries: readonly RegisteredCommand[];
  /** Runs when a container command is called without a subcommand. */
  readonly bare: RegisteredCommand | null;
}

const byName = (entries: readonly RegisteredCommand[]) =>
  new Map(entries.map((entry) => [entry.spec.name, entry]));

export function register(spec: RespSpec, container: string | null = null): RegisteredCommand {
  const fullName = container === null ? spec.name : `${container}|${spec.name}`;
  const nameTokens = container === null ? 1 : 2;
  assert(spec.name === spec.name.toLowerCase(), `command name ${spec.name} must be lowercase`);
  const { keys } = spec;
  const single = keys !== undefined && keys.first === keys.last && spec.movableKeys === undefined;
  const isContainer = spec.kind === 'container';
  const subentries = isContainer ? spec.subcommands.map((sub) => register(sub, spec.name)) : [];
  return {
    spec,
    fullName,
    acl: toAclCommand(fullName, spec),
    nameTokens,
    writes: spec.flags.includes('write'),
    isKeyspaceWide:
      spec.kind === 'data'
        ? spec.handler === undefined
        : spec.kind === 'local' && spec.isKeyspaceWide === true,
    singleKeyIndex: single ? keys.first - nameTokens : -1,
    subcommands: isContainer ? byName(subentries) : null,
    subentries,
    bare: isContainer && spec.bare ? register(spec.bare) : null,
    stats: newCommandStats(),
  };
}

export class CommandRegistry {
  /** The top-level commands. */
  readonly entries: readonly RegisteredCommand[];
  /** `entries` by their lowercase names. */
  readonly byName: ReadonlyMap<string, RegisteredCommand>;
  /** Each of `entries`, followed by its subcommands. */
  readonly all: readonly RegisteredCommand[];
  /** Like `all`, with a container replaced by its `bare` command if it has one. */
  readonly runnable: readonly RegisteredCommand[];
  readonly #byFullName: ReadonlyMap<string, RegisteredCommand>;

  constructor(specs: readonly RespSpec[]) {
    this.entries = specs.map((spec) => register(spec));
    this.byName = byName(this.entries);
    assert(this.byName.size === specs.length, 'command names must be unique');
    this.all = this.entries.flatMap((entry) => [entry, ...entry.subentries]);
    this.runnable = this.all.map((entry) => entry.bare ?? entry);
    this.#byFullName = new Map(this.runnable.map((entry) => [entry.fullName, entry]));
  }

  /** Returns a previously resolved command by its exact full name. */
  getRunnable(fullName: string): RegisteredCommand {
    return must(this.#byFullName.get(fullName), 'registered command');
  }

  /** Looks up a full name such as `get` or `client|kill`, ignoring case. */
  findByName(name: string): RegisteredCommand | undefined {
    const [first = '', second] = name.toLowerCase().split('|', 2);
    const entry = this.byName.get(first);
    return second === undefined ? entry : entry?.subcommands?.get(second);
  }

  resetStats(): void {
    for (const { stats } of this.runnable) Object.assign(stats, newCommandStats());
  }
}

/** Local commands process their arguments without yielding. This also limits the keys per WATCH. */
const MAX_LOCAL_ARGUMENTS = 64 * 1024;

/** Enough to fill the argument preview of an unknown-command error. */
const MAX_PREVIEW_ARGUMENTS = 64;
const PREVIEW_CHARACTERS = 128;

/** Formats the error with the same argument preview as Redis. */
function unknownCommand(name: string, args: readonly Uint8Array[]): string {
  const short = name.slice(0, PREVIEW_CHARACTERS);
  const unsupported = unsupportedCommandText(short);
  if (unsupported !== null) return `ERR ${unsupported}`;
  let preview = '';
  for (const arg of args) {
    const capacity = PREVIEW_CHARACTERS - preview.length;
    if (capacity <= 0) break;
    preview += `'${Buffer.from(arg).toString('latin1', 0, capacity)}' `;
  }
  return `ERR unknown command '${short}', with args beginning with: ${preview}`;
}

export const tooManyArgumentsText = (name: string): string =>
  `ERR too many arguments for '${name}' command`;

function checkArity(entry: RegisteredCommand, argc: number): RegisteredCommand | string {
  if (!allowsArgc(entry.spec.arity, argc)) return wrongArityText(entry.fullName);
  const isWithinLimit = entry.spec.kind === 'data' || argc <= MAX_LOCAL_ARGUMENTS;
  return isWithinLimit ? entry : tooManyArgumentsText(entry.fullName);
}

const SUBSCRIBER_COMMANDS = /^([ps]?(un)?subscribe|ping|quit|reset)$/;

/** Turns a command that a RESP2 subscriber may not run into Redis's error. */
export function restrictToSubscriberMode(
  entry: RegisteredCommand | string,
): RegisteredCommand | string {
  if (typeof entry === 'string' || SUBSCRIBER_COMMANDS.test(entry.fullName)) return entry;
  return `ERR Can't execute '${entry.fullName}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`;
}

/** Resolves a parsed request to a registered command, or to Redis's name or arity error. */
export function resolveCommand(
  registry: CommandRegistry,
  parsed: Parsed,
): RegisteredCommand | string {
  const entry = registry.byName.get(parsed.name(0));
  if (entry === undefined)
    return unknownCommand(parsed.latin1(0), parsed.args(1, MAX_PREVIEW_ARGUMENTS));
  const { argc } = parsed;
  if (entry.subcommands === null) return checkArity(entry, argc);
  if (argc === 1) return entry.bare ?? wrongArityText(entry.fullName);
  const sub = entry.subcommands.get(parsed.name(1));
  if (sub !== undefined) return checkArity(sub, argc);
  const token = parsed.latin1(1).slice(0, PREVIEW_CHARACTERS);
  const reason = unsupportedReason(`${entry.fullName}|${token}`);
  if (reason !== null) return `ERR unknown subcommand '${token}': ${reason}`;
  return `ERR unknown subcommand '${token}'. Try ${entry.fullName.toUpperCase()} HELP.`;
}

/**
 * Returns the argument indexes of the keys, or null if invalid. The arity must have been checked.
 */
export const keyIndexes = (
  { spec, nameTokens }: RegisteredCommand,
  args: Args,
): readonly number[] | null =>
  spec.movableKeys ? spec.movableKeys(args) : fixedKeyIndexes(spec, args, nameTokens);

/** State shared by the connections of the standard and cluster ports. The Sentinel port has its own. */
export interface RespContext extends RespServerOptions {
  readonly subscriptions: Subscriptions;
  /** Rate-limited log for warnings that clients can trigger. */
  readonly clientLog: RateLimitedLog;
  readonly limits: RespLimits;
  readonly registry: CommandRegistry;
  readonly clients: Clients;
  readonly spools: SpoolPool;
  readonly stats: RespStats;
  /** Clients in MONITOR mode. */
  readonly monitors: Set<Client>;
  readonly tracking: Tracking;
  readonly settings: Settings;
  readonly slowlog: Slowlog;
  readonly aclLog: AclLog;
  readonly pause: ClientPause;
  readonly inputQuota: InputQuota;
  readonly largeRequests: Semaphore;
  readonly pool: ClientPool;
  /** Monotonic milliseconds. */
  readonly startedAt: number;
  /** Set during shutdown, to reject new connections. */
  draining: boolean;
  /** Calls `flush` once at the end of this event-loop iteration. */
  atIterationEnd(flush: () => void): void;
}

/** The argument of a local command's handler. */
export interface LocalCall {
  readonly args: Args;
  readonly client: Client;
  readonly context: RespContext;
  /** Receives a reply that the handler does not return. Inside MULTI, this becomes one element of the EXEC reply. */
  readonly out: ReplyWriter;
  /** Set if EXEC runs the command. */
  readonly isInTransaction?: true;
  /** Set if `out` is discarded because of CLIENT REPLY, which does not suppress push messages. */
  readonly pushOut: ReplyWriter | null;
  /** Routes an authorized request with the server's timeout, unless the pipeline has failed. */
  route(request: Request): Promise<RoutedResponse>;
  /** Like `route`, for an internal command. */
  execute(command: Command): Promise<RoutedResponse>;
  /** Marks the client as blocked until the result, which is null if the connection is closing. */
  block(waiter: BlockedCommand): Promise<RoutedResponse>;
}

/** A handler returns nothing if it has written its reply to `out`, or has none. */
// biome-ignore lint/suspicious/noConfusingVoidType: with `undefined`, such handlers would need a `return`.
export type LocalReply = Reply | void;

/** An entry of the command table, routed to its shard. A subcommand's name excludes its container here. */
export interface DataSpec extends CommandSpec {
  readonly kind: 'data';
}

/**
 * A command handled by this node, possibly using several shard requests. It blocks later commands
 * on its connection until it completes.
 */
export interface LocalSpec extends BaseSpec {
  readonly kind: 'local';
  /** Produces exactly one RESP value, except for CLIENT REPLY and subscriptions. */
  readonly handle: (call: LocalCall) => LocalReply | Promise<LocalReply>;
  /** Whether the handler may call `block` for these arguments, which makes the command a barrier. */
  readonly mayBlock?: (args: Args, context: RespContext) => boolean;
  /** Waits for all earlier commands on the connection to complete. */
  readonly isBarrier?: true;
  /** Exists only to return a helpful error. The reference lists it as unsupported. */
  readonly alwaysFails?: true;
  /** Reads many shards, so it is not allowed inside MULTI. */
  readonly isKeyspaceWide?: true;
  /** The data command of the same name. It determines the permissions, and runs instead inside MULTI. */
  readonly dataSpec?: CommandSpec;
  /** Its channels carry only Sentinel's events, which every user needs in order to fail over. */
  readonly hasPublicChannels?: true;
}

/** Groups subcommands, as CLIENT and CONFIG do. */
export interface ContainerSpec extends BaseSpec {
  readonly kind: 'container';
  readonly subcommands: readonly RunnableSpec[];
  /** Runs when no subcommand is given (COMMAND). If absent, a subcommand is required. */
  readonly bare?: RunnableSpec;
}

export type RunnableSpec = DataSpec | LocalSpec;
/** Drives dispatch, ordering, redirects, COMMAND and the generated reference. */
export type RespSpec = RunnableSpec | ContainerSpec;
