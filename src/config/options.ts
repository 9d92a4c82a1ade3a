/** The resolved options of a node. */
import type { OptionValue, ValueOf } from './row.js';
import { OPTION_NAMES, type OptionName, type ROWS, rowOf } from './rows.js';

export type Options = { readonly [Name in OptionName]: ValueOf<(typeof ROWS)[Name]> };

/** Not configurable: changing these would require rewriting every stored key. */
const FIXED = { slots: 16_384, buckets: 256, keyFormat: 1 } as const;

export type HardOptions = Readonly<Record<string, OptionValue>>;

/** Returns the defaults with `overrides` applied. Does not validate them. */
export function defaultOptions(changes: Partial<Options> = {}): Options {
  const values: Record<string, OptionValue> = {};
  for (const name of OPTION_NAMES) values[name] = rowOf(name).default;
  return { ...(values as unknown as Options), ...changes };
}

/**
 * Returns the options that are fixed when a data directory is created. With lease reads this
 * includes the election timeout, because a lease is only as safe as the shortest timeout among the
 * voters.
 */
export function hardOptions(options: Options): HardOptions {
  const hard: Record<string, OptionValue> = { ...FIXED };
  for (const name of OPTION_NAMES) {
    if (rowOf(name).hard === true) hard[name] = options[name];
  }
  if (options.leaseReads) hard.electionMs = options.electionMs;
  return hard;
}

/**
 * Takes the node ID and immutable options from an existing data directory unless they are set
 * explicitly, so that `serve --data-dir DIR` is enough to restart a node.
 */
export function adoptRecorded(
  options: Options,
  named: (name: OptionName) => boolean,
  recorded: { readonly nodeId: number; readonly hard: HardOptions },
): Options {
  const adopted: Record<string, OptionValue> = { ...options };
  if (!named('nodeId')) adopted.nodeId = recorded.nodeId;
  for (const name of OPTION_NAMES) {
    const value = recorded.hard[name];
    if (value !== undefined && !named(name)) adopted[name] = value;
  }
  return adopted as unknown as Options;
}
