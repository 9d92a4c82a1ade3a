/**
 * The RESP command registry and the context passed to local command handlers. They share a file
 * because their types are mutually recursive: handlers such as COMMAND and INFO inspect the
 * registry.
 */
import { assert, must } from '../../common/assert.js';
import { NameTable } from './codec/name-table.js';
import type { DoorRow } from './commands/row.js';

/** Counters for INFO commandstats. Time is measured from arrival to completion. */
export interface CommandStats {
  calls: number;
  microseconds: number;
  rejected: number;
  failed: number;
}

export interface Entry {
  readonly row: DoorRow;
  /** For example, `get` or `client|kill`. */
  readonly fullName: string;
  /** Number of tokens before the arguments: 2 for a subcommand. */
  readonly words: 1 | 2;
  readonly writes: boolean;
  readonly touchesAll: boolean;
  /** Argument index of the key of a single-key command; otherwise -1. */
  readonly onlyKey: number;
  readonly subcommands: NameTable<Entry> | null;
  /** The subcommands in declaration order. */
  readonly subentries: readonly Entry[];
  /** Runs when a container command is called without a subcommand. */
  readonly bare: Entry | null;
  readonly stats: CommandStats;
}

function entryOf(row: DoorRow, container: string | null): Entry {
  const fullName = container === null ? row.name : `${container}|${row.name}`;
  const words = container === null ? 1 : 2;
  assert(row.name === row.name.toLowerCase(), `command name ${row.name} must be lowercase`);
  const { keys } = row;
  const single = keys !== undefined && keys.first === keys.last && row.movableKeys === undefined;
  const holds = row.kind === 'container';
  const subentries = holds ? row.subcommands.map((sub) => entryOf(sub, row.name)) : [];
  const bare = row.kind === 'container' ? (row.bare ?? null) : null;
  return {
    row,
    fullName,
    words,
    writes: row.flags.includes('write'),
    touchesAll:
      row.kind === 'data'
        ? keys === undefined && row.movableKeys === undefined
        : row.kind === 'local' && row.walks === true,
    onlyKey: single ? keys.first - words : -1,
    subcommands: holds
      ? new NameTable(subentries.map((sub) => [sub.row.name, sub] as const))
      : null,
    subentries,
    bare: bare === null ? null : entryOf(bare, null),
    stats: { calls: 0, microseconds: 0, rejected: 0, failed: 0 },
  };
}

export class Registry {
  readonly entries: readonly Entry[];
  readonly #byName: NameTable<Entry>;
  readonly #runnable: ReadonlyMap<string, Entry>;

  constructor(rows: readonly DoorRow[]) {
    const names = new Set(rows.map((row) => row.name));
    assert(names.size === rows.length, 'command names must be unique');
    this.entries = rows.map((row) => entryOf(row, null));
    this.#byName = new NameTable(this.entries.map((entry) => [entry.row.name, entry] as const));
    const runnable = this.entries.flatMap((entry) => [entry.bare ?? entry, ...entry.subentries]);
    this.#runnable = new Map(runnable.map((entry) => [entry.fullName, entry]));
  }

  /** Returns a previously resolved command by its exact full name. */
  getRunnable(fullName: string): Entry {
    return must(this.#runnable.get(fullName), 'registered command');
  }

  find(bytes: Uint8Array, start: number, end: number): Entry | undefined {
    return this.#byName.find(bytes, start, end);
  }

  /** CONFIG RESETSTAT. */
  resetStats(): void {
    for (const entry of this.entries) {
      for (const { stats } of [entry, ...entry.subentries]) {
        Object.assign(stats, { calls: 0, microseconds: 0, rejected: 0, failed: 0 });
      }
    }
  }

  /** Looks up a full name such as `get` or `client|kill`, ignoring case. */
  findText(name: string): Entry | undefined {
    const [first, second] = name.split('|', 2) as [string, string | undefined];
    const entry = findText(this.#byName, first);
    if (second === undefined || entry === undefined) return entry;
    return entry.subcommands === null ? undefined : findText(entry.subcommands, second);
  }
}

function findText<T>(table: NameTable<T>, name: string): T | undefined {
  const bytes = Buffer.from(name);
  return table.find(bytes, 0, bytes.length);
}

/**
 * Returns the argument indexes of the keys, or null if invalid. The arity must have been checked.
 */
export function keyIndexes(entry: Entry, args: readonly Uint8Array[]): readonly number[] | null {
  const { row, words } = entry;
  if (row.movableKeys !== undefined) return row.movableKeys(args);
  const { keys } = row;
  if (keys === undefined) return [];
  const end = keys.last < 0 ? args.length + keys.last : keys.last - words;
  const indexes: number[] = [];
  for (let i = keys.first - words; i <= end && i < args.length; i += keys.step) indexes.push(i);
  return indexes;
}
