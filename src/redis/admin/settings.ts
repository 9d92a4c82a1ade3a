/**
 * The CONFIG parameters that Redis clients and frameworks commonly use. Options with a `redisName`
 * are cluster settings. Encoding thresholds are stored but have no effect. The other parameters
 * describe rkv's behavior, and can at most be set to their current value.
 */

import { formatEventFlags, parseEventFlags } from '../../api/keyspace-events.js';
import { MAX_USER_DATABASE, MAX_VALUE_BYTES } from '../../api/limits.js';
import type { Options } from '../../config/options.js';
import { OPTION_NAMES, type OptionName, optionSpec } from '../../config/specs.js';
import type { RespLimits, RespNodeView } from '../types.js';

interface Setting {
  value: string;
  /** Returns the normalized value or an error. Absent for immutable settings. */
  readonly validate?: (value: string) => { readonly value: string } | { readonly error: string };
  /** The option that a change goes to, instead of `value`. */
  readonly option?: OptionName;
}

type Entry = [name: string, setting: Setting];

const immutable = (value: string | number): Setting => ({ value: String(value) });

const NO_EVICTION =
  'rkv never discards acknowledged data, so it has no eviction. Give keys a TTL instead; --memory sizes its caches';

/** A setting that accepts only its current value. */
const constant = (value: string): Setting => ({
  value,
  validate: (input) =>
    input.toLowerCase() === value ? { value } : { error: `rkv supports only '${value}'` },
});

const NOT_A_SIZE = { error: 'argument must be a memory value' };
const notOneOf = (names: readonly string[]) => ({
  error: `argument(s) must be one of the following: ${[...new Set(names)].join(', ')}`,
});

/** `maxmemory` limits the data by evicting keys, which rkv never does, so only 0 is accepted. */
const noMemoryLimit: Setting = {
  value: '0',
  validate(input) {
    if (!/^\d+(b|[kmg]b?)?$/i.test(input)) return NOT_A_SIZE;
    return Number.parseInt(input, 10) === 0 ? { value: '0' } : { error: NO_EVICTION };
  },
};

const POLICIES = [
  ...['volatile-lru', 'volatile-lfu', 'volatile-random', 'volatile-ttl'],
  ...['allkeys-lru', 'allkeys-lfu', 'allkeys-random', 'noeviction'],
];

const noEviction: Setting = {
  value: 'noeviction',
  validate(input) {
    const value = input.toLowerCase();
    if (!POLICIES.includes(value)) return notOneOf(POLICIES);
    return value === 'noeviction' ? { value } : { error: NO_EVICTION };
  },
};

const number = (value: number, min: number, max = Number.MAX_SAFE_INTEGER): Setting => ({
  value: String(value),
  validate(input) {
    const parsed = Number(input);
    if (!/^-?\d+$/.test(input) || !Number.isSafeInteger(parsed)) {
      return { error: "argument couldn't be parsed into an integer" };
    }
    return parsed < min || parsed > max
      ? { error: `argument must be between ${min} and ${max} inclusive` }
      : { value: String(parsed) };
  },
});

/** Redis's name for each log level. */
const LOG_LEVELS = {
  trace: 'debug',
  debug: 'verbose',
  info: 'notice',
  warn: 'warning',
  error: 'warning',
  silent: 'nothing',
};

/** Presents a dynamic option with Redis's spelling of its values, and Redis's error texts. */
const clusterSetting = (option: OptionName, options: Options): Setting => ({
  option,
  get value() {
    if (option === 'logLevel') return LOG_LEVELS[options.logLevel];
    const text = String(options[option] ?? '');
    return option === 'notifyKeyspaceEvents' ? formatEventFlags(parseEventFlags(text) ?? 0) : text;
  },
  validate(input) {
    const spec = optionSpec(option);
    if (spec.type === 'int') return number(0, spec.min, spec.max).validate!(input);
    if (option === 'notifyKeyspaceEvents' && parseEventFlags(input) === null)
      return { error: "Invalid event class character. Use 'Ag$lshzxeKEtmdn'." };
    if (option !== 'logLevel') return { value: input };
    const level = Object.entries(LOG_LEVELS).find(([, name]) => name === input.toLowerCase());
    return level ? { value: level[0] } : notOneOf(Object.values(LOG_LEVELS));
  },
});

/** A size with an optional unit, where `k` is 1000 and `kb` is 1024. */
const byteSize = (value: number): Setting => ({
  value: String(value),
  validate(input) {
    const [, digits, unit = '', binary] = /^(\d+)([kmg]?)(b?)$/.exec(input.toLowerCase()) ?? [];
    const bytes = Number(digits) * (binary ? 1024 : 1000) ** ['', 'k', 'm', 'g'].indexOf(unit);
    return Number.isSafeInteger(bytes) ? { value: String(bytes) } : NOT_A_SIZE;
  },
});

/** Redis's encoding thresholds and their defaults. Tools set them, but rkv has one encoding per type. */
function encodingThresholds(): Entry[] {
  const aliased: Entry[] = [
    ['hash-max-listpack-entries', number(512, 0)],
    ['hash-max-listpack-value', byteSize(64)],
    ['list-max-listpack-size', number(-2, -(2 ** 31))],
    ['zset-max-listpack-entries', number(128, 0)],
    ['zset-max-listpack-value', byteSize(64)],
  ];
  return [
    ...aliased,
    ...aliased.map(([name, setting]): Entry => [name.replace('listpack', 'ziplist'), setting]),
    ['list-compress-depth', number(0, 0)],
    ['set-max-intset-entries', number(512, 0)],
    ['set-max-listpack-entries', number(128, 0)],
    ['set-max-listpack-value', number(64, 0)],
    ['hll-sparse-max-bytes', byteSize(3000)],
    ['stream-node-max-bytes', byteSize(4096)],
    ['stream-node-max-entries', number(100, 0)],
  ];
}

export class Settings {
  readonly #settings: Map<string, Setting>;
  readonly #cluster: RespNodeView['settings'];

  constructor(limits: RespLimits, cluster: RespNodeView['settings']) {
    this.#cluster = cluster;
    this.#settings = new Map<string, Setting>([
      ['maxmemory', noMemoryLimit],
      ['maxmemory-policy', noEviction],
      ['appendonly', constant('yes')],
      ['appendfsync', constant('always')],
      ['save', constant('')],
      ['databases', immutable(MAX_USER_DATABASE + 1)],
      ['proto-max-bulk-len', immutable(MAX_VALUE_BYTES)],
      ['client-query-buffer-limit', immutable(limits.maxRequestBytes)],
      ['cluster-enabled', immutable('no')],
      ['requirepass', constant('')],
      ['tcp-keepalive', immutable(60)],
      ['acl-pubsub-default', constant('resetchannels')],
      ...encodingThresholds(),
    ]);
    for (const name of OPTION_NAMES) {
      const { redisName } = optionSpec(name);
      if (redisName)
        this.#settings.set(redisName, clusterSetting(name, cluster.liveOptions.values));
    }
  }

  /** Returns the name and value of each matching setting. */
  find(matches: (name: string) => boolean): [string, string][] {
    const found: [string, string][] = [];
    for (const [name, { value }] of this.#settings) if (matches(name)) found.push([name, value]);
    return found;
  }

  /**
   * Applies all changes or none. Returns Redis's error text, or null on success.
   *
   * @throws {RkvError} If a cluster setting is invalid or could not be replicated in time.
   */
  async set(user: string, pairs: readonly (readonly [string, string])[]): Promise<string | null> {
    const changes: [Setting, string][] = [];
    const seen = new Set<string>();
    for (const [rawName, rawValue] of pairs) {
      const name = rawName.toLowerCase();
      const setting = this.#settings.get(name);
      if (setting === undefined) {
        return `ERR Unknown option or number of arguments for CONFIG SET - '${rawName}'`;
      }
      const errorPrefix = `ERR CONFIG SET failed (possibly related to argument '${rawName}')`;
      if (seen.has(name)) return `${errorPrefix} - duplicate parameter`;
      seen.add(name);
      if (setting.validate === undefined) return `${errorPrefix} - can't set immutable config`;
      const result = setting.validate(rawValue);
      if ('error' in result) return `${errorPrefix} - ${result.error}`;
      changes.push([setting, result.value]);
    }
    const values = new Map<string, string>();
    for (const [{ option }, value] of changes) if (option) values.set(option, value);
    if (values.size > 0) await this.#cluster.ensure(user, values);
    for (const [setting, value] of changes) if (!setting.option) setting.value = value;
    return null;
  }
}
