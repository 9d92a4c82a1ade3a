/** The options of a running node: its own configuration, overridden by the cluster settings. */

import type { Setting } from '../api/status.js';
import { RkvError } from '../common/errors.js';
import type { LoadedOptions } from './load.js';
import type { Options } from './options.js';
import { parseOption } from './parse.js';
import { isOptionName, OPTION_NAMES, type OptionName, optionSpec } from './specs.js';
import { didYouMean } from './suggest.js';
import { validateConstraints } from './validate.js';

export interface LocalConfig {
  /** The resolved value of every option. */
  readonly options: Options;
  /** Absent for an embedded node. */
  readonly origins?: LoadedOptions['origins'];
  /** The highest `maxConnections` that the open file limit allows. */
  readonly connectionCap?: number;
}

/** Values as on the command line, by option name. Null stands for the node's own value. */
export type SettingValues = ReadonlyMap<string, string | null>;

/** Keeps the metadata small, since every change to it rewrites all settings. */
const MAX_VALUE_LENGTH = 256;

export class LiveOptions {
  /** Updated in place. Read a dynamic option at each use, or copy it with `derive`. */
  readonly values: Options;
  readonly local: LocalConfig;
  /** Why this node does not use a cluster setting, by name. */
  readonly ignored = new Map<string, string>();
  readonly #overridden = new Set<string>();
  #listeners: ((previous: Options) => void)[] = [];

  constructor(local: LocalConfig) {
    this.local = local;
    this.values = { ...local.options };
  }

  /** Calls the listener now, and whenever one of the options changes. */
  watch(names: readonly OptionName[], listener: () => void): void {
    this.#listeners.push((previous) => {
      if (names.some((name) => previous[name] !== this.values[name])) listener();
    });
    listener();
  }

  /** Returns the object that `compute` builds, and updates it in place when an option changes. */
  derive<T extends object>(compute: (options: Options) => T): T {
    const derived = compute(this.values);
    this.#listeners.push(() => Object.assign(derived, compute(this.values)));
    return derived;
  }

  /** Keeps a late change from restarting the timers of a stopping node. */
  stop(): void {
    this.#listeners = [];
  }

  /** Returns `base` with the changes applied, or throws `USAGE`. */
  validate(changes: SettingValues, base = this.values): Options {
    const { options, connectionCap = Infinity } = this.local;
    const result = { ...base };
    for (const [name, text] of changes) {
      if (Math.max(name.length, text?.length ?? 0) > MAX_VALUE_LENGTH)
        throw new RkvError('USAGE', `a name or value exceeds ${MAX_VALUE_LENGTH} characters`);
      if (text === null && this.ignored.has(name)) continue;
      if (!isOptionName(name))
        throw new RkvError('USAGE', `unknown option '${name}'${didYouMean(name, OPTION_NAMES)}`);
      const spec = optionSpec(name);
      if (!spec.dynamic) throw new RkvError('USAGE', `${name} cannot change while a node runs`);
      const raw = text === '' && spec.default === null ? null : text;
      const value = text === null ? options[name] : parseOption(name, raw, 'invalid setting');
      Object.assign(result, { [name]: value });
    }
    validateConstraints(result, base);
    if (result.maxConnections <= connectionCap) return result;
    throw new RkvError('USAGE', `ulimit -n allows a maxConnections of at most ${connectionCap}`);
  }

  /** Replaces all cluster settings. Skips invalid ones, which a different build may have stored. */
  apply(settings: SettingValues): void {
    const previous = { ...this.values };
    let next = this.local.options;
    this.ignored.clear();
    this.#overridden.clear();
    for (const [name, text] of settings) {
      if (text === null) continue;
      try {
        next = this.validate(new Map([[name, text]]), next);
        this.#overridden.add(name);
      } catch (error) {
        this.ignored.set(name, (error as Error).message);
      }
    }
    Object.assign(this.values, next);
    for (const listener of this.#listeners) listener(previous);
  }

  /**
   * Lists the public options, and the hidden ones that the cluster can store. None of them is a secret,
   * since passwords and keys are in files.
   */
  describe(): Omit<Setting, 'nodes'>[] {
    const names = OPTION_NAMES.filter((name) => {
      const { hidden, dynamic, immutable } = optionSpec(name);
      return !hidden || dynamic || immutable;
    });
    return names.map((name) => ({
      name,
      value: this.values[name],
      source: this.#overridden.has(name) ? 'cluster' : this.#localSource(name),
      dynamic: optionSpec(name).dynamic === true,
    }));
  }

  #localSource(name: OptionName): Setting['source'] {
    const origin = this.local.origins?.[name];
    if (this.values[name] === optionSpec(name).default) return origin ?? 'default';
    return origin === 'default' ? 'derived' : (origin ?? 'program');
  }
}
