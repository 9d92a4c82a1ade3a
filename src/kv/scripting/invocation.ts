/** The state of one running script, and the commands that it calls. */

import { LRUCache } from 'lru-cache';
import { newStepBudget } from '../../api/glob.js';
import {
  auditMessage,
  auditPayload,
  errorReply,
  isErrorReply,
  type Reply,
  type ScriptLogLevel,
} from '../../api/reply.js';
import { DEFAULT_USER } from '../../api/users.js';
import { asBuffer, toByteKey } from '../../common/bytes.js';
import { commandAccesses } from '../access/command-accesses.js';
import { type Denial, denialText, Permissions } from '../access/permissions.js';
import type { Txn } from '../handler/txn.js';
import type { Access } from '../spec/access.js';
import { isPublish, parseMessage } from '../spec/publish-args.js';
import { type Args, type CommandSpec, fitsArity, isWrite } from '../spec/spec.js';
import { unsupportedCommandText } from '../spec/unsupported.js';
import { defaultJsonSettings } from './libraries/cjson.js';
import { type Protocol, scriptError } from './replies.js';
import { FORBIDDEN_COMMANDS, findServerCommand, type ServerCommand } from './server-commands.js';

export type FindSpec = (name: string) => CommandSpec | undefined;

const UNKNOWN_COMMAND = scriptError('ERR Unknown Redis command called from script');
const WRONG_ARITY = scriptError('ERR Wrong number of args calling Redis command from script');
const NOT_ALLOWED = scriptError('ERR This Redis command is not allowed from script');
const READ_ONLY = scriptError('ERR Write commands are not allowed from read-only scripts.');
const ABANDONED = scriptError('ERR the attempt was abandoned');

/** How long an abandoned script may take to unwind before its interpreter is discarded. */
const UNWIND_STEPS = 20_000;
const STEPS_PER_SECOND = 1e8;
/** Log lines are replicated with the reply, so a script's share is small. */
const MAX_LOG_BYTES = 16 * 1024;
const LOG_LINE_OVERHEAD_BYTES = 64;

const MAX_NAME_BYTES = 32;

const lowercase = (name: Uint8Array | undefined): string =>
  name === undefined || name.length > MAX_NAME_BYTES ? '' : toByteKey(name).toLowerCase();

function unknownCommand([name]: Args): Reply {
  const unsupported = unsupportedCommandText(lowercase(name));
  return unsupported === null ? UNKNOWN_COMMAND : scriptError(`ERR ${unsupported}`);
}

type Callable = CommandSpec | ServerCommand;

/** Returns the tokens after the command's name, or null if their number is wrong. */
function argumentsOf(command: Callable, tokens: Args): Args | null {
  const args = tokens.slice(command.name.includes('|') ? 2 : 1);
  if ('arity' in command) return fitsArity(command, args) ? args : null;
  const [min, max] = command.argumentCount;
  return args.length >= min && args.length <= max ? args : null;
}

const accessesOf = (command: Callable, args: Args): Iterable<Access> =>
  'arity' in command
    ? commandAccesses(command, args)
    : [{ kind: 'run', commands: [command], firstArg: args[0] }];

/** The user on whose behalf a script is compiled, run or stored. */
interface ScriptUser {
  /** Empty for the default user. */
  readonly name: string;
  /** Null allows every command. */
  readonly permissions: Permissions | null;
  /** Includes the permissions, so that no interpreter outlives a change to them. */
  readonly interpreterKey: string;
}

const UNRESTRICTED_DEFAULT: ScriptUser = { name: '', permissions: null, interpreterKey: ' ' };

/** Keyed by the name, a space and the encoded permissions, if any. */
const decodedUsers = new LRUCache<string, ScriptUser>({
  max: 256,
  memoMethod(interpreterKey) {
    const name = interpreterKey.slice(0, interpreterKey.indexOf(' '));
    const json = interpreterKey.slice(name.length + 1);
    return { name, permissions: json ? new Permissions(JSON.parse(json)) : null, interpreterKey };
  },
});

export function scriptUser({ scriptIdentity }: Txn): ScriptUser {
  if (scriptIdentity === undefined) return UNRESTRICTED_DEFAULT;
  const { user, permissions } = scriptIdentity;
  return decodedUsers.memo(`${user} ${permissions === null ? '' : asBuffer(permissions)}`);
}

export class Invocation {
  readonly user: ScriptUser;
  database: number;
  protocol: Protocol = 2;
  /** `none` until the script starts, because a corrupt interpreter could make calls while compiling. */
  mode: 'none' | 'read' | 'write' = 'none';
  /** Returns a number in [0, 1). `math.randomseed` replaces it. */
  random = (): number => this.#txn.random.below(2 ** 32) / 2 ** 32;
  readonly jsonSettings = defaultJsonSettings();
  /**
   * An exception from the transaction, such as a cache miss. These are too frequent to discard the
   * interpreter each time. The script is unwound with a Lua error instead, and the exception is
   * rethrown afterwards, whether or not the script caught that error.
   */
  abandonedBy: unknown = null;
  readonly #txn: Txn;
  readonly #findSpec: FindSpec;
  #logBytesLeft = MAX_LOG_BYTES;
  #steps = 0;
  #unwindSteps = 0;
  readonly #audited: string[] = [];

  constructor(txn: Txn, findSpec: FindSpec) {
    this.user = scriptUser(txn);
    this.#txn = txn;
    this.#findSpec = findSpec;
    this.database = txn.database;
  }

  /** Estimated from the metered work, because a handler must not read a real clock. */
  get cpuSeconds(): number {
    return this.#steps / STEPS_PER_SECOND;
  }

  charge(steps: number): void {
    this.#steps += steps;
    if (this.abandonedBy === null) this.#txn.charge(steps);
    else this.#unwindSteps += steps;
    if (this.#unwindSteps > UNWIND_STEPS) throw this.abandonedBy;
  }

  checkSize(bytes: number, newBytes?: number): void {
    this.#txn.checkSize(bytes, newBytes);
  }

  /** @param tokens - The command name, followed by its arguments. */
  isKnownCommand(tokens: Args): boolean {
    return this.#resolve(tokens) !== undefined || FORBIDDEN_COMMANDS.has(lowercase(tokens[0]));
  }

  /** Whether the script's user may run a known command. */
  isPermitted(tokens: Args): boolean {
    if (this.user.permissions === null) return true;
    const command = this.#resolve(tokens);
    if (command === undefined) return false;
    const args = argumentsOf(command, tokens);
    return args !== null && this.#findDenied(command, args) === null;
  }

  /**
   * Runs a command. Never throws; check `abandonedBy` afterwards.
   *
   * @param isReplyUnused - Spares PUBLISH from asking every node for its subscribers.
   */
  call(tokens: Args, isReplyUnused: boolean): Reply {
    if (this.abandonedBy !== null) return ABANDONED;
    if (this.mode === 'none') return NOT_ALLOWED;
    const command = this.#resolve(tokens);
    if (command === undefined)
      return this.isKnownCommand(tokens) ? NOT_ALLOWED : unknownCommand(tokens);
    const args = argumentsOf(command, tokens);
    if (args === null) return WRONG_ARITY;
    try {
      if ('arity' in command) return this.#callHandler(command, args, isReplyUnused);
      const denied = this.#findDenied(command, args);
      return denied === null ? command.run(this.#txn, args, this) : this.#noPermission(denied);
    } catch (thrown) {
      this.abandonedBy = thrown;
      return ABANDONED;
    }
  }

  /** Queues a line until the commit, so that a script that is run several times logs it once. */
  log(level: ScriptLogLevel, text: string): void {
    if (this.mode === 'none' || this.#logBytesLeft <= 0) return;
    this.#txn.log(level, text.slice(0, this.#logBytesLeft));
    this.#logBytesLeft -= LOG_LINE_OVERHEAD_BYTES + text.length;
  }

  #callHandler(spec: CommandSpec, args: Args, isReplyUnused: boolean): Reply {
    if (spec.handler === undefined || spec.flags.includes('noscript')) return NOT_ALLOWED;
    if (this.mode === 'read' && (isWrite(spec) || isPublish(spec.name))) return READ_ONLY;
    const denied = this.#findDenied(spec, args);
    if (spec.name === 'flushdb' || spec.name === 'flushall')
      this.#audit(spec.name, denied !== null);
    if (denied !== null) return this.#noPermission(denied);
    const reply = this.#txn.call({ name: spec.name, database: this.database, args });
    if (isReplyUnused || !isPublish(spec.name) || isErrorReply(reply)) return reply;
    const [kind, channel] = parseMessage(spec.name, args);
    return this.#txn.countReceivers(kind, channel);
  }

  /** Once per command and database, so that a loop cannot flood the log. */
  #audit(command: string, wasDenied: boolean): void {
    const payload = auditPayload(command, this.database);
    if (this.#audited.includes(payload)) return;
    this.#audited.push(payload);
    this.#txn.publish(auditMessage(payload, wasDenied));
  }

  #noPermission(denial: Denial): Reply {
    const text = denialText(this.user.name || DEFAULT_USER, denial);
    return errorReply('NOT_ALLOWED', `ERR ACL failure in script: ${text}`);
  }

  #findDenied(command: Callable, args: Args): Denial | null {
    if (this.user.permissions === null) return null;
    const budget = newStepBudget();
    const available = budget.remaining;
    const denied = this.user.permissions.findDenied(accessesOf(command, args), budget);
    this.charge(available - budget.remaining);
    return denied;
  }

  #resolve(tokens: Args): Callable | undefined {
    const name = lowercase(tokens[0]);
    if (name.includes('|')) return undefined;
    return this.#find(name) ?? this.#find(`${name}|${lowercase(tokens[1])}`);
  }

  #find(fullName: string): Callable | undefined {
    return this.#findSpec(fullName) ?? findServerCommand(fullName);
  }
}
