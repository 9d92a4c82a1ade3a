/**
 * The keys of one master that rkv lacks because of `--skip-unsupported`. Replaying a write against such
 * a key, or one that reads it, would produce a plausible but wrong value.
 */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { bytesField } from '../../api/kv-json.js';
import { MAX_KEY_BYTES, MAX_USER_DATABASE } from '../../api/limits.js';
import type { Command } from '../../api/request.js';
import { toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { findSpec } from '../../kv/commands/table.js';
import { arg, optionToken } from '../../kv/spec/args.js';
import { keyIndexes } from '../../kv/spec/spec.js';
import { fileError } from '../output-file.js';
import { describeKey } from './records.js';

interface Key {
  readonly database: number;
  readonly name: Uint8Array;
}

/** The state of a key from a replication offset on. */
type JournalEntry = [offset: number, id: string, isSkipped: boolean];

/** Commands that move or copy from their first key to their second. The others write their first. */
const WRITES_SECOND_KEY =
  /^(rename(nx)?|copy|move|lmove|rpoplpush|smove|sort|georadius(bymember)?)$/;
const REMOVES_SOURCE = /^(rename(nx)?|move)$/;
/** Commands whose result does not depend on what the destination held. */
const OVERWRITES =
  /^(p?setex|set(nx)?|rename(nx)?|copy|move|bitop|sort|georadius(bymember)?|.*store)$/;

const idOf = ({ database, name }: Key): string => `${database}:${toByteKey(name)}`;
const describe = ({ database, name }: Key): string =>
  describeKey({ database, ...bytesField('key', name) });
const deletion = ({ database, name }: Key): Command => ({ name: 'del', database, args: [name] });
const hasValidName = ({ database, name }: Key): boolean =>
  database <= MAX_USER_DATABASE && name.length <= MAX_KEY_BYTES;

function keysOf({ name, database, args }: Command): Key[] {
  const spec = findSpec(name);
  // A module's command has no spec, but by convention starts with its key.
  const guessed = name === 'swapdb' ? [] : args.slice(0, 1);
  const names = spec ? keyIndexes(spec, args).map((i) => arg(args, i)) : guessed;
  const keys = names.map((key) => ({ database, name: key }));
  if (name === 'move') keys[1] = { database: Number(`${args[1]}`), name: arg(args, 0) };
  if (name === 'copy') {
    const other = args.findLast((_, i) => i > 2 && optionToken(args[i - 1]) === 'DB');
    keys[1] = { database: Number(`${other ?? database}`), name: arg(args, 1) };
  }
  return keys;
}

/** What a command does to its first key when it moves data to another. */
function effectOnSource({ name, database, args }: Command): Command[] {
  const key = arg(args, 0);
  if (REMOVES_SOURCE.test(name)) return [deletion({ database, name: key })];
  if (name === 'smove') return [{ name: 'srem', database, args: [key, arg(args, 2)] }];
  if (name !== 'lmove' && name !== 'rpoplpush') return [];
  const isLeft = name === 'lmove' && optionToken(args[2]) === 'LEFT';
  return [{ name: isLeft ? 'lpop' : 'rpop', database, args: [key] }];
}

/** Redis replicates a SET only if its condition held, which it might not on a missing key. */
function withoutCondition(command: Command, firstOption: number): Command {
  const args = command.args.slice(0, firstOption);
  for (let i = firstOption; i < command.args.length; i++) {
    const token = optionToken(command.args[i]);
    if (token.startsWith('IF')) i++;
    else if (token !== 'XX') args.push(arg(command.args, i));
  }
  return { ...command, args };
}

export class SkippedKeys {
  readonly #path: string;
  readonly #onSkipped: (error: RkvError) => void;
  readonly #ids = new Set<string>();
  #unsaved: JournalEntry[] = [];
  #offset: number;

  /**
   * @param path - The journal, which is replayed up to the replication `offset`. Later entries are
   *   written again when their commands are read again.
   * @param onSkipped - Called when a write makes another key skipped.
   */
  constructor(path: string, offset: number, onSkipped: (error: RkvError) => void) {
    this.#path = path;
    this.#offset = offset;
    this.#onSkipped = onSkipped;
    for (const line of existsSync(path) ? readFileSync(path, 'utf8').split('\n') : []) {
      // JSON has no raw tabs, so a line without one was cut off by a crash.
      if (!line.endsWith('\t')) continue;
      const [since, id, isSkipped]: JournalEntry = JSON.parse(line);
      if (since <= offset) this.#ids[isSkipped ? 'add' : 'delete'](id);
    }
  }

  get size(): number {
    return this.#ids.size;
  }

  add(key: Key): void {
    this.#set(idOf(key), true);
  }

  /** Makes the changes durable. The checkpoint must not pass a change before that. */
  save(): void {
    if (this.#unsaved.length === 0) return;
    const lines = this.#unsaved.map((entry) => `\n${JSON.stringify(entry)}\t`);
    try {
      appendFileSync(this.#path, lines.join(''), { flush: true });
    } catch (error) {
      throw fileError('write', this.#path, error);
    }
    this.#unsaved = [];
  }

  /**
   * Returns commands with the same effect on all keys that are not skipped afterwards. A key stops
   * being skipped when it is deleted or overwritten, and starts when it gets data from a skipped key.
   *
   * @param offset - The replication offset after the command.
   */
  filter(command: Command, offset: number): Command[] {
    if (this.size === 0) return [command];
    this.#offset = offset;
    const { name, database } = command;
    if (name === 'flushall' || name === 'flushdb')
      for (const id of this.#ids)
        if (name === 'flushall' || id.startsWith(`${database}:`)) this.#set(id, false);
    const keys = keysOf(command);
    if (!keys.some(this.#has) && !this.#sortsBySkippedKey(command)) return [command];
    if (name === 'del' || name === 'unlink') {
      const args = keys.filter((key) => !this.#has(key)).map((key) => key.name);
      for (const key of keys) this.#set(idOf(key), false);
      return args.length > 0 ? [{ ...command, args }] : [];
    }
    if (name === 'json.mset') {
      // Even a write to the root keeps the expiry, which rkv does not know, so the key stays skipped.
      const args = keys.flatMap((key, i) =>
        this.#has(key) ? [] : command.args.slice(3 * i, 3 * i + 3),
      );
      return args.length > 0 ? [{ ...command, args }] : [];
    }
    const isSet = name === 'set' || name.startsWith('mset');
    return isSet ? this.#filterSet(command, keys) : this.#filterWrite(command, keys);
  }

  #filterSet(command: Command, keys: readonly Key[]): Command[] {
    const firstKey = command.name === 'msetex' ? 1 : 0;
    const firstOption = firstKey + 2 * keys.length;
    const options = withoutCondition(command, firstOption).args.slice(firstOption);
    const keepsTtl = options.some((option) => optionToken(option) === 'KEEPTTL');
    return keys.flatMap((key, i) => {
      if (this.#has(key) && (keepsTtl || !hasValidName(key))) return [];
      this.#set(idOf(key), false);
      const value = arg(command.args, firstKey + 2 * i + 1);
      return { ...command, name: 'set', args: [key.name, value, ...options] };
    });
  }

  #filterWrite(command: Command, keys: readonly Key[]): Command[] {
    const { name } = command;
    const written = WRITES_SECOND_KEY.test(name) ? keys.length - 1 : 0;
    const destination = keys[written] as Key;
    const source = keys.find((key, i) => i !== written && this.#has(key));
    if (source === undefined && !this.#sortsBySkippedKey(command)) {
      // A payload of RESTORE is likely to be as unsupported as the value that it replaces.
      if (name === 'restore' || !OVERWRITES.test(name) || !hasValidName(destination))
        return effectOnSource(command);
      this.#set(idOf(destination), false);
      return [command];
    }
    const wasSkipped = this.#has(destination);
    // The command names all the data that it moves.
    if (name === 'smove' && !wasSkipped)
      return [{ ...command, name: 'sadd', args: command.args.slice(1) }];
    if (source && REMOVES_SOURCE.test(name)) this.#set(idOf(source), false);
    this.add(destination);
    if (wasSkipped) return [];
    const origin = source ? `the skipped ${describe(source)}` : 'a pattern of skipped keys';
    const reason = `${name.toUpperCase()} wrote to it from ${origin}`;
    this.#onSkipped(new RkvError('LIMIT', `${describe(destination)}: ${reason}`));
    return hasValidName(destination) ? [deletion(destination)] : [];
  }

  /** Whether a BY or GET pattern of SORT may name a skipped key. */
  #sortsBySkippedKey({ name, database, args }: Command): boolean {
    if (name !== 'sort') return false;
    return args.some((pattern, i) => {
      const star = toByteKey(pattern).indexOf('*');
      if (i < 2 || star === -1 || !/^(BY|GET)$/.test(optionToken(args[i - 1]))) return false;
      const prefix = idOf({ database, name: pattern.subarray(0, star) });
      return [...this.#ids].some((id) => id.startsWith(prefix));
    });
  }

  readonly #has = (key: Key): boolean => this.#ids.has(idOf(key));

  #set(id: string, isSkipped: boolean): void {
    if (this.#ids.has(id) === isSkipped) return;
    this.#ids[isSkipped ? 'add' : 'delete'](id);
    this.#unsaved.push([this.#offset, id, isSkipped]);
  }
}
