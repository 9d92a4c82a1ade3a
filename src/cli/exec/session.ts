/**
 * What a Redis connection remembers between commands: the database, watched keys and an open MULTI.
 * That state lives in this process, so it survives a failover.
 */
import { MAX_REQUEST_BYTES, MAX_USER_DATABASE } from '../../api/limits.js';
import { OK, type Reply, unwrapReply } from '../../api/reply.js';
import { type Command, LINEARIZABLE, requestBytes } from '../../api/request.js';
import type { Client } from '../../client/client.js';
import type { ExecuteOptions } from '../../client/types.js';
import { fromByteKey, toByteKey } from '../../common/bytes.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import { splitArgs } from '../../common/split-args.js';
import { encodeExec, type Watched } from '../../kv/commands/transaction.js';
import { isPublish } from '../../kv/spec/publish-args.js';
import { allowsArgc, type CommandSpec, isWrite } from '../../kv/spec/spec.js';
import { parseBytesArg } from '../bytes.js';
import { type DataCall, lookUp, typedName } from './lookup.js';

/** The commands that a session answers itself, with their arity and synopsis. */
export const SESSION_COMMANDS = {
  select: [2, 'index'],
  multi: [1, ''],
  exec: [1, ''],
  discard: [1, ''],
  watch: [-2, 'key ...'],
  unwatch: [1, ''],
  ping: [-1, '[message]'],
  echo: [2, 'message'],
  quit: [1, ''],
  exit: [1, ''],
} as const;

type SessionCommand = keyof typeof SESSION_COMMANDS;

export const isSessionCommand = (name: string): name is SessionCommand =>
  Object.hasOwn(SESSION_COMMANDS, name);

/** A parsed line. */
export type Step =
  | ({ readonly kind: 'data' } & DataCall)
  | { readonly kind: 'session'; readonly name: SessionCommand; readonly args: readonly Buffer[] }
  /** `name` is the first word, in lowercase. */
  | { readonly kind: 'invalid'; readonly name: string; readonly error: RkvError };

/** Rejects with the command's error. */
export function execute(
  client: Client,
  { command, spec }: DataCall,
  options: ExecuteOptions = {},
): Promise<Reply> {
  return client.execute(command, options).then(unwrapReply, (error: RkvError) => {
    // The client assumes that a command it does not know may write.
    if (error.code !== 'OUTCOME_UNKNOWN' || isWrite(spec) || isPublish(spec.name)) throw error;
    throw options.signal?.aborted
      ? new RkvError('CANCELLED', 'the command was canceled')
      : new RkvError('TIMEOUT', 'no response before the deadline');
  });
}

export const mayRunInMulti = ({ handler, flags }: CommandSpec): boolean =>
  handler !== undefined && !flags.includes('no_multi');

interface OpenMulti {
  readonly commands: Command[];
  /** The database before MULTI, which is selected again unless the transaction runs. */
  readonly database: number;
  /** The position of each queued SELECT among the replies. */
  readonly selects: number[];
  bytes: number;
  isAborted: boolean;
}

const usage = (message: string): RkvError => new RkvError('USAGE', message);

export class Session {
  readonly client: Client;
  readonly #hex: boolean;
  #database: number;
  #multi: OpenMulti | null = null;
  #watched: Watched[] = [];
  #hasWatchFailed = false;
  #hasQuit = false;

  /** @param hex - Whether the arguments of data commands and WATCH are hex. */
  constructor(client: Client, database: number, hex: boolean) {
    this.client = client;
    this.#database = database;
    this.#hex = hex;
  }

  get database(): number {
    return this.#database;
  }

  get isInMulti(): boolean {
    return this.#multi !== null;
  }

  get hasQuit(): boolean {
    return this.#hasQuit;
  }

  /** Returns null for a blank line or a comment. The step is for the database that is selected now. */
  parse(line: string): Step | null {
    const name = /\S+/.exec(line)?.[0].toLowerCase();
    if (name === undefined || name.startsWith('#')) return null;
    try {
      const tokens = splitArgs(toByteKey(Buffer.from(line)));
      if (tokens !== null) return this.#toStep(tokens.map(fromByteKey));
      throw usage('a quote is not closed, or is not followed by a space');
    } catch (thrown) {
      return { kind: 'invalid', name, error: toRkvError(thrown) };
    }
  }

  #toStep([first, ...words]: Buffer[]): Step {
    const typed = String(first);
    const name = typed.toLowerCase();
    const isHex = this.#hex && (name === 'watch' || !isSessionCommand(name));
    const args = isHex ? words.map((word) => parseBytesArg(String(word), true, 'value')) : words;
    if (!isSessionCommand(name))
      return { kind: 'data', ...lookUp({ name: typed, database: this.#database, args }) };
    if (
      allowsArgc(SESSION_COMMANDS[name][0], 1 + args.length) &&
      (name !== 'ping' || args.length < 2)
    )
      return { kind: 'session', name, args };
    throw new RkvError('SYNTAX', `wrong number of arguments for '${name}' command`);
  }

  /** Rejects with the step's error. Between MULTI and EXEC, any error makes EXEC fail. */
  async run(step: Step, options: ExecuteOptions = {}): Promise<Reply> {
    try {
      if (step.kind === 'invalid') throw step.error;
      if (step.kind === 'session') return await this.#runOwn(step.name, step.args, options);
      return this.#multi ? queue(this.#multi, step) : await execute(this.client, step, options);
    } catch (error) {
      if (this.#multi !== null) this.#multi.isAborted = true;
      else if (step.kind !== 'data' && step.name === 'watch') this.#hasWatchFailed = true;
      throw error;
    }
  }

  async #runOwn(
    name: SessionCommand,
    args: readonly Buffer[],
    options: ExecuteOptions,
  ): Promise<Reply> {
    if (this.#multi !== null && !/^(select|exec|discard|quit|exit)$/.test(name))
      throw usage(`${name.toUpperCase()} is not allowed between MULTI and EXEC`);
    switch (name) {
      case 'select':
        return this.#select(String(args[0]));
      case 'multi':
        this.#multi = {
          commands: [],
          database: this.#database,
          selects: [],
          bytes: 0,
          isAborted: false,
        };
        return OK;
      case 'exec':
        return this.#exec(options);
      case 'discard':
        this.#endMulti('DISCARD');
        return OK;
      case 'watch':
        return this.#watch(args, options);
      case 'unwatch':
        this.#unwatch();
        return OK;
      case 'ping':
        await this.client.admin.status(options);
        return args[0] ?? 'PONG';
      case 'echo':
        return args[0]!;
      case 'quit':
      case 'exit':
        this.#hasQuit = true;
        return OK;
    }
  }

  #select(index: string): Reply {
    if (!/^\d+$/.test(index) || Number(index) > MAX_USER_DATABASE)
      throw usage(`the database must be a number from 0 to ${MAX_USER_DATABASE}`);
    this.#database = Number(index);
    if (this.#multi === null) return OK;
    this.#multi.selects.push(this.#multi.commands.length + this.#multi.selects.length);
    return 'QUEUED';
  }

  async #watch(keys: readonly Buffer[], options: ExecuteOptions): Promise<Reply> {
    const database = this.#database;
    const call = lookUp({ name: 'rkv.revision', database, args: keys });
    const revisions = (await execute(this.client, call, {
      ...options,
      read: LINEARIZABLE,
    })) as number[];
    this.#watched = this.#watched.concat(
      keys.map((key, i) => ({ database, key, revision: revisions[i]! })),
    );
    return OK;
  }

  #unwatch(): void {
    this.#watched = [];
    this.#hasWatchFailed = false;
  }

  #endMulti(command: string): OpenMulti {
    const multi = this.#multi;
    if (multi === null) throw usage(`${command} without MULTI`);
    this.#multi = null;
    this.#database = multi.database;
    this.#unwatch();
    return multi;
  }

  async #exec(options: ExecuteOptions): Promise<Reply> {
    const [watched, hasWatchFailed, database] = [
      this.#watched,
      this.#hasWatchFailed,
      this.#database,
    ];
    const { commands, selects, isAborted } = this.#endMulti('EXEC');
    if (isAborted || hasWatchFailed)
      throw usage('the transaction was discarded because of an earlier error');
    const isEmpty = commands.length === 0 && watched.length === 0;
    const batch = encodeExec({ watched, commands }, this.#database);
    const reply = isEmpty
      ? []
      : unwrapReply(await this.client.execute(batch, { ...options, read: LINEARIZABLE }));
    if (!Array.isArray(reply))
      throw new RkvError(
        'CONDITION_FALSE',
        'the transaction was discarded because a watched key has changed',
      );
    this.#database = database;
    for (const position of selects) reply.splice(position, 0, OK);
    return reply;
  }
}

function queue(multi: OpenMulti, { command, spec }: DataCall): Reply {
  if (!mayRunInMulti(spec)) throw usage(`${typedName(spec)} is not allowed between MULTI and EXEC`);
  multi.bytes += requestBytes(command) + command.name.length;
  if (multi.bytes > MAX_REQUEST_BYTES)
    throw new RkvError('LIMIT', `the transaction exceeds the limit of ${MAX_REQUEST_BYTES} bytes`);
  multi.commands.push(command);
  return 'QUEUED';
}
