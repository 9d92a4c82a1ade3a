/**
 * Turns a master's replication stream into rkv commands. Redis has already replaced scripts, blocking
 * commands and random choices by their effects, so most commands pass unchanged.
 */

import { bytesField } from '../../api/kv-json.js';
import { MAX_USER_DATABASE, MAX_VALUE_BYTES } from '../../api/limits.js';
import { bulk } from '../../api/reply.js';
import { type Command, requestBytes } from '../../api/request.js';
import { type ByteKey, toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { findSpec, normalizeCommand } from '../../kv/commands/table.js';
import { arg, optionToken } from '../../kv/spec/args.js';
import { keyIndexes } from '../../kv/spec/spec.js';
import { RequestParser } from '../../redis/codec/request-parser.js';
import { keySlot } from '../../shard/slot.js';
import type { Checkpoint, MasterCheckpoint } from './checkpoint.js';
import { OMISSIONS } from './omissions.js';
import { describeKey } from './records.js';
import { RecopyNeeded } from './replication.js';
import type { SkippedKeys } from './skipped-keys.js';
import { expiryResets, findUncertainty } from './valkey-json.js';

/** A change ends with the command that exceeds this, and must still fit in a request. */
const MAX_CHANGE_BYTES = MAX_VALUE_BYTES / 2;
const PART_BYTES = 1024 * 1024;
/** What RKV.EXEC adds to the arguments of a command. */
const COMMAND_OVERHEAD_BYTES = 64;
const MAX_PARSED_BYTES = 2 ** 30 - 1;

const WITHOUT_EFFECT = /^(ping|replconf|s?publish|script|select|multi|exec|pfdebug)$/;
/** These change only the IDMP state of a stream. */
const PRODUCER_CHANGE = /^(xcfgset|xidmprecord)$/;
const SLOT_MIGRATION = /^(cluster|trimslots|sflush)$/;
/**
 * What RediSearch and valkey-search replicate when an index or something attached to it changes.
 * RediSearch may prefix an underscore, and has variants such as `FT._CREATEIFNX`.
 */
const INDEX_CHANGE = /^_?ft\._?(create|drop|alter|restore|alias|syn|internal_update)/;
const NEW_ALIAS = /^_?ft\._?alias(add|update)/;
const DICTIONARY_CHANGE = /^_?ft\.dict/;

/** For commands that can be split: the number of arguments before the first item, and in each item. */
const VARIADIC: Readonly<Record<string, readonly [prefix: number, width: number]>> = {
  del: [0, 1],
  unlink: [0, 1],
  mset: [0, 2],
  msetnx: [0, 2],
  'json.mset': [0, 3],
  lpush: [1, 1],
  lpushx: [1, 1],
  rpush: [1, 1],
  rpushx: [1, 1],
  sadd: [1, 1],
  srem: [1, 1],
  pfadd: [1, 1],
  hset: [1, 2],
  hmset: [1, 2],
  hdel: [1, 1],
  zadd: [1, 2],
  zrem: [1, 1],
  xdel: [1, 1],
  xack: [2, 1],
};

/** What to apply atomically: one command or MULTI block of the source, or a piece of a huge one. */
export interface Change {
  readonly commands: readonly Command[];
  /** The size of the commands in an RKV.EXEC request. */
  readonly bytes: number;
  /** What the commands do not reproduce. See `OMISSIONS`. */
  readonly omitted: readonly string[];
  /** Describes each write that may have had another effect in Valkey. */
  readonly uncertain: readonly string[];
  /** Whether the source's search indexes may have changed. `commands` does not include that. */
  readonly changesIndexes: boolean;
  /** The aliases that the source has added or moved. */
  readonly aliases: readonly ByteKey[];
  /** Where to resume after the change. */
  readonly end: Required<
    Pick<MasterCheckpoint, 'offset' | 'database' | 'appliedParts' | 'skipped'>
  >;
}

interface StreamInput {
  readonly commands: { read(): Buffer | null };
  readonly isRedis6: boolean;
  readonly isValkey?: boolean;
  /** Whether the source keeps a key after JSON.DEL has emptied its document, unlike Redis 8 and rkv. */
  readonly keepsEmptyDocuments?: boolean;
}

type DatabaseFilter = Pick<Checkpoint, 'sourceDatabase' | 'targetDatabase'>;

function firstKey({ name, args }: Command): Uint8Array | undefined {
  const spec = findSpec(name);
  return spec && args[keyIndexes(spec, args)[0] ?? -1];
}

export function cannotApply(command: Command, offset: number, reason: string): RkvError {
  const { name, database, args } = command;
  const key = findSpec(name) || name === 'swapdb' ? firstKey(command) : args[0];
  const target = key ? ` to ${describeKey({ database, ...bytesField('key', key) })}` : '';
  return new RkvError(
    'USAGE',
    `cannot apply ${name.toUpperCase().replace('|', ' ')}${target}, at replication offset ${offset}: ${reason}`,
    {
      hint: 'stop the application from sending it, run rkv migrate abort with the same --from, and follow again',
    },
  );
}

/** Redis makes an approximate trim exact, but keeps the LIMIT that is then a syntax error. */
function withoutTrimLimit(command: Command): Command {
  const { args } = command;
  for (let i = 1; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'LIMIT') return { ...command, args: [...args.slice(0, i), ...args.slice(i + 2)] };
    if (token === 'MAXLEN' || token === 'MINID') i += /^[=~]$/.test(`${args[i + 1]}`) ? 2 : 1;
    else if (!/^(NOMKSTREAM|KEEPREF|DELREF|ACKED)$/.test(token)) break;
  }
  return command;
}

/**
 * Removes IDMP or IDMPAUTO from an XADD, since rkv does not remember what producers have sent.
 *
 * @returns No command if Redis has found the message to be a duplicate. It replicates that too, but
 *   with the `*` that it otherwise replaces by the new entry's ID. Null without such an option.
 */
function withoutProducer(command: Command): Command[] | null {
  const { args } = command;
  let kept: Uint8Array[] | null = null;
  let i = 1;
  for (; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'IDMP' || token === 'IDMPAUTO') {
      const length = token === 'IDMP' ? 3 : 2;
      kept = [...args.slice(0, i), ...args.slice(i + length)];
      i += length - 1;
    } else if (token === 'LIMIT') i++;
    else if (token === 'MAXLEN' || token === 'MINID') i += /^[=~]$/.test(`${args[i + 1]}`) ? 2 : 1;
    else if (!/^(NOMKSTREAM|KEEPREF|DELREF|ACKED)$/.test(token)) break;
  }
  if (kept === null) return null;
  return `${args[i]}` === '*' ? [] : [{ ...command, args: kept }];
}

/** Redis replicates every delivery and claim as an XCLAIM of one entry, with all options. */
function translateClaim(command: Command, isRedis6: boolean): Command[] {
  const [key, group, consumer, , id, , time, , deliveries] = command.args;
  const commands = [command];
  const add = (name: string, ...args: (Uint8Array | undefined)[]) =>
    commands.push({ ...command, name, args: [key, group, ...args] as Uint8Array[] });
  // Redis 6.2 keeps a claimed entry pending even if it has been deleted.
  if (isRedis6) add('rkv.xsetpending', consumer, id, time, deliveries);
  // Before Redis 7.4, a first delivery does not replicate `entries-read`, so the group's lag would be
  // too high forever. SETID makes rkv derive the counter again.
  if (`${deliveries}` === '1' && `${id}` === `${command.args.at(-1)}`) add('xgroup|setid', id);
  return commands;
}

function omissionOf({ name, args }: Command): string | null {
  if (name === 'json.set' && args.slice(3).some((option) => optionToken(option) === 'FPHA'))
    return OMISSIONS.floatRounding;
  if (name !== 'xadd' && name !== 'xtrim') return null;
  for (let i = 1; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'ACKED') return OMISSIONS.ackedTrim;
    if (/^(MAXLEN|MINID|LIMIT)$/.test(token)) i += /^[=~]$/.test(`${args[i + 1]}`) ? 2 : 1;
    else if (token !== 'NOMKSTREAM') break;
  }
  return null;
}

/**
 * RediSearch normally replicates a DEL for each document of an index that is dropped with them. Early
 * versions leave that to the replica instead, whose copy of the index must then be exact.
 */
function leavesDeletionsToReplica({ name, args }: Command): boolean {
  const option = optionToken(args[1]);
  if (name.includes('dropindex')) return option === 'DD';
  return name.includes('drop') && !option.endsWith('KEEPDOCS');
}

/** Deleting the root becomes DEL, so that a skipped key stops being skipped. */
function translateJsonDelete(command: Command, { keepsEmptyDocuments }: StreamInput): Command {
  if (command.name !== 'json.del' && command.name !== 'json.forget') return command;
  const [key, path] = command.args as [Uint8Array, Uint8Array?];
  if (path === undefined || /^[$.]$/.test(`${path}`))
    return { ...command, name: 'del', args: [key] };
  return keepsEmptyDocuments ? { ...command, args: [key, path, bulk('KEEPROOT')] } : command;
}

function splitString(command: Command): Command[] {
  const [key, value, ...options] = command.args as [Uint8Array, Uint8Array, ...Uint8Array[]];
  const parts = [{ ...command, args: [key, value.subarray(0, PART_BYTES), ...options] }];
  for (let at = PART_BYTES; at < value.length; at += PART_BYTES)
    parts.push({ ...command, name: 'append', args: [key, value.subarray(at, at + PART_BYTES)] });
  return parts;
}

function splitRange(command: Command): Command[] {
  const [key, offset, value] = command.args as [Uint8Array, Uint8Array, Uint8Array];
  const parts: Command[] = [];
  for (let at = 0; at < value.length; at += PART_BYTES) {
    const start = Buffer.from(`${Number(`${offset}`) + at}`);
    parts.push({ ...command, args: [key, start, value.subarray(at, at + PART_BYTES)] });
  }
  return parts;
}

/** Splits a command that might not fit in a request into several with the same effect. */
function split(command: Command): Command[] {
  const { name, args } = command;
  if (requestBytes(command) <= MAX_VALUE_BYTES) return [command];
  if (name === 'set' || name === 'setnx' || name === 'append') return splitString(command);
  if (name === 'setrange') return splitRange(command);
  const shape = VARIADIC[name];
  if (shape === undefined) return [command];
  let [prefix, width] = shape;
  while (name === 'zadd' && /^(NX|XX|GT|LT|CH)$/.test(optionToken(args[prefix]))) prefix++;
  const parts: Command[] = [];
  for (let start = prefix, end = prefix; start < args.length; start = end) {
    for (let bytes = 0; end < args.length && bytes < PART_BYTES; end += width)
      bytes += requestBytes({ args: args.slice(end, end + width) });
    const partArgs = args.slice(0, prefix).concat(args.slice(start, end));
    parts.push({ ...command, name: name === 'msetnx' ? 'mset' : name, args: partArgs });
  }
  return parts;
}

export class CommandStream {
  readonly #input: StreamInput;
  readonly #filter: DatabaseFilter;
  /** The master's slots, as inclusive ranges. Null outside a Redis Cluster. */
  readonly #slots: readonly number[][] | null;
  readonly #skipped: SkippedKeys | undefined;
  readonly #changes: Generator<Change | null, never>;
  readonly #parser = new RequestParser({
    maxInlineBytes: MAX_PARSED_BYTES,
    maxArguments: MAX_PARSED_BYTES,
    maxBulkBytes: MAX_PARSED_BYTES,
    maxRequestBytes: MAX_PARSED_BYTES,
  });
  /** These four belong to the change that is being read. */
  readonly #omitted: string[] = [];
  readonly #uncertain: string[] = [];
  readonly #aliases: ByteKey[] = [];
  #changesIndexes = false;
  #readOffset: number;
  #database: number;
  #isInMulti = false;

  constructor(
    input: StreamInput,
    start: MasterCheckpoint,
    filter: DatabaseFilter,
    skipped?: SkippedKeys,
  ) {
    const { slots, offset, database } = start;
    this.#input = input;
    this.#filter = filter;
    this.#slots = slots ? slots.split(',').map((range) => range.split('-').map(Number)) : null;
    this.#readOffset = offset;
    this.#database = database;
    this.#skipped = skipped;
    this.#changes = this.#readChanges(start.appliedParts ?? 0);
  }

  /**
   * Returns null if the next change has not arrived in full, and forever after an error.
   *
   * @throws {RecopyNeeded} If the change involves other masters.
   * @throws {RkvError} `USAGE` if rkv cannot apply it.
   */
  next(): Change | null {
    return this.#changes.next().value ?? null;
  }

  get #offset(): number {
    return this.#readOffset - this.#parser.unreadBytes;
  }

  /** @param partsToOmit - How many of the first commands an earlier importer has applied. */
  *#readChanges(partsToOmit: number): Generator<Change | null, never> {
    const commands: Command[] = [];
    let bytes = 0;
    const position = () => ({
      offset: this.#offset,
      database: this.#database,
      skipped: this.#skipped?.size ?? 0,
      appliedParts: partsToOmit,
    });
    let end = position();
    const take = (isPartial: boolean): Change => {
      end = isPartial ? { ...end, appliedParts: end.appliedParts + commands.length } : position();
      const change = {
        bytes,
        end,
        commands: commands.splice(0),
        omitted: this.#omitted.splice(0),
        uncertain: this.#uncertain.splice(0),
        aliases: this.#aliases.splice(0),
        changesIndexes: this.#changesIndexes,
      };
      this.#changesIndexes = false;
      bytes = 0;
      return change;
    };
    for (;;) {
      while (!this.#parse()) yield null;
      const parts = this.#translate(this.#parsedCommand()).flatMap(split);
      partsToOmit -= parts.splice(0, partsToOmit).length;
      for (const part of parts) {
        if (bytes > MAX_CHANGE_BYTES) yield take(true);
        commands.push(part);
        bytes += requestBytes(part) + COMMAND_OVERHEAD_BYTES;
      }
      if (!this.#isInMulti || bytes > MAX_CHANGE_BYTES) yield take(false);
    }
  }

  #parse(): boolean {
    while (!this.#parser.next()) {
      const { error } = this.#parser;
      if (error !== null) throw new RkvError('USAGE', `invalid replication stream: ${error}`);
      const bytes = this.#input.commands.read();
      if (bytes === null) return false;
      this.#parser.push(bytes);
      this.#readOffset += bytes.length;
    }
    return true;
  }

  #parsedCommand(): Command {
    const { command } = this.#parser;
    const name = command.latin1(0).toLowerCase().replace('restore-asking', 'restore');
    if (name === 'select') this.#database = Number(command.latin1(1));
    if (name === 'multi' || name === 'exec') this.#isInMulti = name === 'multi';
    return { name, database: this.#database, args: command.args(1) };
  }

  #translate(original: Command): Command[] {
    if (original.name === 'script' && optionToken(original.args[0]) === 'LOAD')
      this.#omitted.push(OMISSIONS.scripts);
    if (WITHOUT_EFFECT.test(original.name)) return [];
    if (DICTIONARY_CHANGE.test(original.name)) {
      this.#omitted.push(OMISSIONS.dictionaries);
      return [];
    }
    if (INDEX_CHANGE.test(original.name)) {
      if (leavesDeletionsToReplica(original) && this.#mapDatabase(original) !== null)
        throw new RecopyNeeded('an index was dropped with its documents');
      this.#changesIndexes = true;
      if (NEW_ALIAS.test(original.name)) this.#aliases.push(toByteKey(arg(original.args, 0)));
      return [];
    }
    const normalized = normalizeCommand(original);
    // Libraries belong to no database, and every master of a Redis Cluster has the same ones.
    if (original.name === 'function')
      return (this.#slots?.[0]?.[0] ?? 0) === 0 ? [{ ...normalized, database: 0 }] : [];
    this.#checkSlots(normalized);
    const command = this.#mapDatabase(translateJsonDelete(normalized, this.#input));
    if (command === null) return [];
    const kept = this.#skipped?.filter(command, this.#offset) ?? [command];
    return kept.flatMap((each) => this.#adapt(each, normalized));
  }

  /** @param normalized - The source's command, for error messages. */
  #adapt(command: Command, normalized: Command): Command[] {
    const { name, database } = command;
    const plain = name === 'xadd' ? withoutProducer(command) : null;
    if (plain !== null || PRODUCER_CHANGE.test(name)) {
      this.#omitted.push(OMISSIONS.producers);
      return (plain ?? []).flatMap((each) => this.#adapt(each, normalized));
    }
    if (findSpec(name) === undefined) this.#reject(normalized, 'rkv does not support this command');
    if (name.startsWith('eval')) this.#reject(normalized, 'scripts must replicate their effects');
    if (database > MAX_USER_DATABASE)
      this.#reject(normalized, `rkv has only databases 0 to ${MAX_USER_DATABASE}`);
    const omission = omissionOf(command);
    if (omission !== null) this.#omitted.push(omission);
    if (this.#input.isValkey && name.startsWith('json.')) return this.#adaptValkeyJson(command);
    if (name === 'xadd' || name === 'xtrim') return [withoutTrimLimit(command)];
    return name === 'xclaim' ? translateClaim(command, this.#input.isRedis6) : [command];
  }

  #adaptValkeyJson(command: Command): Command[] {
    const uncertainty = findUncertainty(command);
    if (uncertainty !== null) {
      const key = describeKey({
        database: command.database,
        ...bytesField('key', uncertainty.key),
      });
      this.#uncertain.push(`${command.name.toUpperCase()} of ${key}: ${uncertainty.reason}`);
    }
    return [command, ...expiryResets(command)];
  }

  /** The streams of different masters have no common order, so each must keep to its own keys. */
  #checkSlots(command: Command): void {
    if (this.#slots === null) return;
    if (command.name.startsWith('flush')) throw new RecopyNeeded('a master was flushed');
    const key = firstKey(command);
    const slot = key && keySlot(key);
    const isForeign =
      slot !== undefined &&
      !this.#slots.some(([first = 0, last = 0]) => first <= slot && slot <= last);
    if (isForeign || SLOT_MIGRATION.test(command.name))
      throw new RecopyNeeded('slots are migrating');
  }

  /** If only one database is imported, returns the command's effect on it. */
  #mapDatabase(command: Command): Command | null {
    const { sourceDatabase, targetDatabase } = this.#filter;
    const { name, args } = command;
    if (sourceDatabase === null) return command;
    const database = targetDatabase ?? sourceDatabase;
    const isImported = (index: unknown): boolean => Number(`${index}`) === sourceDatabase;
    if (name === 'flushall') return { name: 'flushdb', database, args };
    if (name === 'swapdb') return args.some(isImported) ? command : null;
    if (name !== 'move' && name !== 'copy')
      return isImported(command.database) ? { ...command, database } : null;
    const destination =
      name === 'move'
        ? args[1]
        : args.findLast((_, i) => i > 2 && optionToken(args[i - 1]) === 'DB');
    if (!isImported(destination ?? command.database)) {
      const isRemoved = name === 'move' && isImported(command.database);
      return isRemoved ? { name: 'del', database, args: [arg(args, 0)] } : null;
    }
    if (!isImported(command.database)) this.#reject(command, 'that database is not being imported');
    return { name, database, args: [...args.slice(0, 2), bulk('REPLACE')] };
  }

  #reject(command: Command, reason: string): never {
    throw cannotApply(command, this.#offset, reason);
  }
}
