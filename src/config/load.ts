/**
 * Loads and validates options for `serve`, the launcher and embedded nodes. Flags override the
 * environment, which overrides the configuration file.
 */
import { resolve } from 'node:path';
import { RkvError } from '../common/errors.js';
import { mustBeReachable, mustHaveNoPassword, mustHoldLimits, mustListenSafely } from './limits.js';
import { didYouMean } from './nearest.js';
import type { Options } from './options.js';
import { parseOption } from './parse.js';
import { envOf, flagOf, type OptionValue } from './row.js';
import { isOptionName, OPTION_NAMES, type OptionName, rowOf } from './rows.js';
import { mustKnowKeys, readYaml, type YamlMap } from './yaml.js';

export type Origin = 'default' | 'file' | 'environment' | 'flag' | 'program';

export interface LoadedOptions {
  readonly options: Options;
  readonly origins: Readonly<Record<OptionName, Origin>>;
  /** Entries of the file whose keys are listed in `extraKeys`. */
  readonly extras: YamlMap;
}

export interface OptionSources {
  /** Path of a YAML configuration file. */
  readonly file?: string | undefined;
  readonly extraKeys?: readonly string[];
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Raw flag values, keyed by option name. */
  readonly flags?: Partial<Record<OptionName, OptionValue | undefined>>;
}

/** Merges all sources. Rejects with a `USAGE` error naming the offending line, variable or flag. */
export async function loadOptions(sources: OptionSources): Promise<LoadedOptions> {
  const draft = new OptionsDraft();
  const extras = new Map();
  if (sources.file !== undefined) {
    const map = await readYaml(sources.file);
    mustKnowKeys(map, [...OPTION_NAMES, ...(sources.extraKeys ?? [])], sources.file);
    for (const [key, node] of map) {
      if (!isOptionName(key)) extras.set(key, node);
      else draft.putNode(key, node.value, 'file', `${sources.file}:${node.line}`);
    }
  }
  draft.putEnvironment(sources.env ?? {});
  draft.putFlags(sources.flags ?? {});
  return { options: draft.finish(), origins: draft.origins, extras };
}

/**
 * Validates the options passed to `startNode`, ignoring undefined values. Makes `dataDir` absolute,
 * because the host program may change its working directory. Throws `USAGE`.
 */
export function programOptions(given: Readonly<Record<string, unknown>>): Options {
  const draft = new OptionsDraft();
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined) continue;
    if (!isOptionName(name)) {
      const hint = didYouMean(name, OPTION_NAMES);
      throw new RkvError('USAGE', `startNode: unknown option '${name}'${hint}`);
    }
    draft.putNode(name, value, 'program', 'startNode');
  }
  const options = draft.finish();
  return { ...options, dataDir: resolve(options.dataDir) };
}

/** Accumulates option values on top of the defaults. Later values override earlier ones. */
export class OptionsDraft {
  readonly origins: Record<OptionName, Origin>;
  readonly #values: Record<string, OptionValue> = {};

  constructor() {
    const origins: Record<string, Origin> = {};
    for (const name of OPTION_NAMES) {
      this.#values[name] = rowOf(name).default;
      origins[name] = 'default';
    }
    this.origins = origins as Record<OptionName, Origin>;
  }

  put(name: OptionName, raw: OptionValue, origin: Origin, where: string): void {
    this.#values[name] = parseOption(name, raw, where);
    this.origins[name] = origin;
  }

  value(name: OptionName): OptionValue | undefined {
    return this.#values[name];
  }

  putNode(name: OptionName, value: unknown, origin: Origin, where: string): void {
    if (typeof value === 'object' && value !== null) {
      throw new RkvError('USAGE', `${where}: ${name} takes one value, not a list or map`);
    }
    this.put(name, value as OptionValue, origin, where);
  }

  putEnvironment(env: Readonly<Record<string, string | undefined>>): void {
    for (const name of OPTION_NAMES) {
      const text = env[envOf(name)];
      if (text !== undefined && text !== '') this.put(name, text, 'environment', envOf(name));
    }
  }

  putFlags(flags: Partial<Record<OptionName, OptionValue | undefined>>): void {
    for (const name of OPTION_NAMES) {
      const value = flags[name];
      if (value !== undefined) this.put(name, value, 'flag', `--${flagOf(name)}`);
    }
  }

  finish(): Options {
    const options = this.#values as unknown as Options;
    mustHoldLimits(options);
    mustListenSafely(options);
    mustBeReachable(options);
    mustHaveNoPassword(options);
    return options;
  }
}

/** Converts the non-default options to command-line flags for a child process. */
export function toFlags(options: Options): string[] {
  const flags: string[] = [];
  for (const name of OPTION_NAMES) {
    const value = options[name];
    if (value === rowOf(name).default || value === null) continue;
    const flag = `--${flagOf(name)}`;
    if (typeof value !== 'boolean') flags.push(`${flag}=${value}`);
    else if (value) flags.push(flag);
  }
  return flags;
}
