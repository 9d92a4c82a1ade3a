/** The resolved options of a node. */
import type { OptionValue, ValueOf } from './option-spec.js';
import { OPTION_NAMES, type OPTION_SPECS, type OptionName, optionSpec } from './specs/index.js';

export type Options = { readonly [Name in OptionName]: ValueOf<(typeof OPTION_SPECS)[Name]> };

type PublicOptionName = {
  [Name in OptionName]: (typeof OPTION_SPECS)[Name] extends { hidden: true } ? never : Name;
}[OptionName];

/** The options in configs/reference.yaml, in bytes and milliseconds. `undefined` is the default. */
export type ServerOptions = { readonly [Name in PublicOptionName]?: Options[Name] | undefined };

/** Not configurable: changing these would require rewriting every stored key. */
const FORMAT_CONSTANTS = { slots: 16_384, buckets: 256, keyFormat: 1 } as const;

export type ImmutableOptions = Readonly<Record<string, OptionValue>>;

/** Returns the defaults with `overrides` applied. Does not validate them. */
export function defaultOptions(overrides: Partial<Options> = {}): Options {
  const values: Record<string, OptionValue> = {};
  for (const name of OPTION_NAMES) values[name] = optionSpec(name).default;
  return { ...(values as unknown as Options), ...overrides };
}

/**
 * Returns the options that are fixed when a data directory is created. With lease reads this
 * includes the election timeout, because a lease is only as safe as the shortest timeout among the
 * voters.
 */
export function immutableOptions(options: Options): ImmutableOptions {
  const immutable: Record<string, OptionValue> = { ...FORMAT_CONSTANTS };
  for (const name of OPTION_NAMES) {
    if (optionSpec(name).immutable === true) immutable[name] = options[name];
  }
  if (options.leaseReads) immutable.electionMs = options.electionMs;
  return immutable;
}

/**
 * Takes the node ID and immutable options from an existing data directory unless they are set
 * explicitly, so that `serve --data-dir DIR` is enough to restart a node.
 */
export function inheritStoredOptions(
  options: Options,
  isExplicit: (name: OptionName) => boolean,
  stored: { readonly nodeId: number; readonly immutableOptions: ImmutableOptions },
): Options {
  const merged: Record<string, OptionValue> = { ...options };
  if (!isExplicit('nodeId')) merged.nodeId = stored.nodeId;
  for (const name of OPTION_NAMES) {
    const value = stored.immutableOptions[name];
    if (value !== undefined && !isExplicit(name)) merged[name] = value;
  }
  return merged as unknown as Options;
}
