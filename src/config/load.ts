/**
 * Loads and validates options for `serve`, the launcher and embedded nodes. Flags override the
 * environment, which overrides the configuration file.
 */

import { isIPv6 } from 'node:net';
import { resolve } from 'node:path';
import { parseAddress, splitAddress } from '../common/address.js';
import { RkvError } from '../common/errors.js';
import { rejectMistakenVariables, type Variables } from './environment.js';
import { envVarName, flagName, LISTENERS, OFF, type OptionValue } from './option-spec.js';
import { defaultOptions, deriveLimits, type Options } from './options.js';
import { parseOption, rawFromYaml } from './parse.js';
import { baseDirectoryOf, expandHome, resolveFromFile } from './paths.js';
import { isOptionName, OPTION_NAMES, type OptionName, optionSpec } from './specs.js';
import { didYouMean } from './suggest.js';
import {
  validateAdvertisedAddresses,
  validateConstraints,
  validateListenAddresses,
} from './validate.js';
import { readYaml, rejectUnknownKeys, type YamlMap, type YamlNode } from './yaml.js';

/** Where an option's value came from. `program` is an argument of `startNode`. */
export type Origin = 'default' | 'file' | 'environment' | 'flag' | 'program';

export interface LoadedOptions {
  readonly options: Options;
  readonly origins: Readonly<Record<OptionName, Origin>>;
  /** Entries of the file whose keys are listed in `extraKeys`. */
  readonly extras: YamlMap;
  /** See `OptionsBuilder.formerDataDir`. */
  readonly formerDataDir: string;
}

export interface OptionSources {
  /** Path of a YAML configuration file. */
  readonly file?: string | undefined;
  readonly extraKeys?: readonly string[];
  readonly env?: Variables;
  /** Raw flag values, keyed by option name. */
  readonly flags?: Partial<Record<OptionName, OptionValue | undefined>>;
}

/** Merges all sources. Rejects with a `USAGE` error naming the offending line, variable or flag. */
export async function loadOptions(sources: OptionSources): Promise<LoadedOptions> {
  const builder = new OptionsBuilder();
  const extras = new Map();
  rejectMistakenVariables(sources.env ?? {});
  if (sources.file === '') throw emptyValueError('--config');
  if (sources.file !== undefined) {
    builder.placeDefaultDataDir(baseDirectoryOf(sources.file));
    const map = await readYaml(sources.file);
    rejectUnknownKeys(map, [...OPTION_NAMES, ...(sources.extraKeys ?? [])], sources.file);
    for (const [key, node] of map) {
      if (!isOptionName(key)) extras.set(key, node);
      else builder.setFromFile(key, node, sources.file);
    }
  }
  builder.applyEnv(sources.env ?? {});
  builder.applyFlags(sources.flags ?? {});
  const { origins, formerDataDir } = builder;
  return { options: builder.build(), origins, extras, formerDataDir };
}

/**
 * Validates the options passed to `startNode`, ignoring undefined values. Makes paths absolute,
 * because the host program may change its working directory. Throws `USAGE`.
 */
export function resolveEmbeddedOptions(overrides: Readonly<Record<string, unknown>>): Options {
  const builder = new OptionsBuilder();
  for (const [name, value] of Object.entries(overrides)) {
    if (value === undefined) continue;
    if (!isOptionName(name)) {
      const hint = didYouMean(name, OPTION_NAMES);
      throw new RkvError('USAGE', `startNode: unknown option '${name}'${hint}`);
    }
    builder.set(name, value, 'program', 'startNode');
  }
  const options = withAbsolutePaths(builder.build());
  return { ...options, dataDir: resolve(options.dataDir) };
}

/** Resolves the path options that were set against the working directory. */
export function withAbsolutePaths(options: Options): Options {
  const paths = OPTION_NAMES.filter(
    (name) => optionSpec(name).type === 'path' && options[name] !== optionSpec(name).default,
  ).map((name) => [name, resolve(String(options[name]))]);
  return { ...options, ...Object.fromEntries(paths) };
}

/**
 * Whether an empty value, as left by an unset variable in a template, is an error. For these options,
 * the default would open the node, or give it another store, identity or version.
 */
const needsValue = (name: OptionName): boolean =>
  optionSpec(name).type === 'path' ||
  /^(tls.*|nodeId|clusterId|clusterName|holdClusterVersion)$/.test(name);

const emptyValueError = (subject: string): RkvError =>
  new RkvError('USAGE', `${subject} is empty; give it a value, or remove it`);

/** Accumulates option values on top of the defaults. Later values override earlier ones. */
export class OptionsBuilder {
  readonly origins = Object.fromEntries(OPTION_NAMES.map((name) => [name, 'default'])) as Record<
    OptionName,
    Origin
  >;
  readonly #values = defaultOptions();
  /**
   * The data directory as rkv 1.0 reads the same settings: from the working directory, with `~` as a
   * name, and with YAML's `007` as 7. An existing node may have its store there.
   */
  formerDataDir = this.#values.dataDir;

  placeDefaultDataDir(parent: string): void {
    Object.assign(this.#values, { dataDir: resolve(parent, this.#values.dataDir) });
  }

  /** @param source - Names the line, variable or flag in error messages. */
  set(name: OptionName, raw: unknown, origin: Origin, source: string): void {
    if (typeof raw === 'object' && raw !== null) {
      throw new RkvError('USAGE', `${source}: ${name} takes one value, not a list or map`);
    }
    const value = parseOption(name, raw as OptionValue, source);
    const isPath = optionSpec(name).type === 'path' && typeof value === 'string';
    Object.assign(this.#values, { [name]: isPath ? expandHome(value, source) : value });
    this.origins[name] = origin;
    if (name === 'dataDir') this.formerDataDir = String(value);
  }

  /** Like `set`, for an entry of a YAML file. A relative path starts from that file's directory. */
  setFromFile(name: OptionName, node: YamlNode, file: string): void {
    const source = `${file}:${node.line}`;
    if (node.value === null && node.text === '' && needsValue(name))
      throw emptyValueError(`${source}: ${name}`);
    const raw = rawFromYaml(name, node);
    const isPath = optionSpec(name).type === 'path' && typeof raw === 'string' && raw.trim() !== '';
    this.set(name, isPath ? resolveFromFile(raw, file, source) : raw, 'file', source);
    if (name === 'dataDir') this.formerDataDir = String(node.value);
  }

  applyEnv(env: Variables, names = OPTION_NAMES): void {
    for (const name of names) {
      const text = env[envVarName(name)];
      if (text === '' && needsValue(name)) throw emptyValueError(envVarName(name));
      if (text !== undefined && text !== '') this.set(name, text, 'environment', envVarName(name));
    }
  }

  applyFlags(flags: Partial<Record<OptionName, OptionValue | undefined>>): void {
    for (const name of OPTION_NAMES) {
      const value = flags[name];
      if (value !== undefined) this.set(name, value, 'flag', `--${flagName(name)}`);
    }
  }

  build(): Options {
    const options = applyAdvertiseHost({ ...this.#values, ...deriveLimits(this.#values) });
    validateConstraints(options);
    validateListenAddresses(options);
    validateAdvertisedAddresses(options);
    return options;
  }
}

/** Converts the non-default options to command-line flags for a child process. */
export function toFlags(options: Options): string[] {
  const flags: string[] = [];
  for (const name of OPTION_NAMES) {
    const value = options[name];
    if (value === optionSpec(name).default || value === null) continue;
    const flag = `--${flagName(name)}`;
    if (typeof value !== 'boolean') flags.push(`${flag}=${value}`);
    else if (value) flags.push(flag);
  }
  return flags;
}

/**
 * Fills in the advertised addresses that are not set, from `advertiseHost` and the listen ports.
 *
 * @throws {RkvError} `USAGE` if the host is invalid or a listener uses port 0.
 */
function applyAdvertiseHost(options: Options): Options {
  const { advertiseHost } = options;
  if (advertiseHost === null) return options;
  const host = isIPv6(advertiseHost) ? `[${advertiseHost}]` : advertiseHost;
  if (parseAddress(`${host}:1`) === null) {
    throw new RkvError('USAGE', `advertiseHost must be a host without a port, got '${host}'`);
  }
  const result = { ...options };
  for (const name of LISTENERS) {
    const address = options[`listen${name}`];
    if (address === OFF || options[`advertise${name}`] !== null) continue;
    const { port } = splitAddress(address);
    if (port === 0)
      throw new RkvError('USAGE', `advertiseHost needs a fixed port in listen${name}`);
    result[`advertise${name}`] = `${host}:${port}`;
  }
  return result;
}
