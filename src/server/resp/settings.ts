/**
 * The CONFIG parameters that Redis clients and frameworks commonly use. Most are read-only
 * descriptions of rkv's behavior. Encoding thresholds are stored but have no effect. A parameter
 * whose effect rkv lacks can only be set to its current value.
 */

import type { KeyspaceEventSetting } from '../../cluster/pubsub/keyspace-events.js';
import { formatEventFlags, parseEventFlags } from '../../common/keyspace-events.js';
import { MAX_USER_DATABASE, MAX_VALUE_BYTES } from '../../common/limits.js';
import type { RespLimits } from './types.js';

interface Setting {
  value: string;
  /** Returns the normalized value or an error. Absent for immutable settings. */
  readonly validate?: (value: string) => { readonly value: string } | { readonly error: string };
  /** Stores a cluster-wide setting, instead of assigning to `value`. */
  readonly replicate?: (value: string) => Promise<void>;
}

export const SLOWLOG_THRESHOLD = 'slowlog-log-slower-than';
export const SLOWLOG_LENGTH = 'slowlog-max-len';
export const LATENCY_THRESHOLD = 'latency-monitor-threshold';
export const ACL_LOG_LENGTH = 'acllog-max-len';
export const IDLE_TIMEOUT = 'timeout';
export const TRACKING_MAX_KEYS = 'tracking-table-max-keys';

const immutable = (value: string | number): Setting => ({ value: String(value) });

const NO_EVICTION =
  'rkv never discards acknowledged data, so it has no eviction. Give keys a TTL instead; --memory sizes its caches';

/** A setting that accepts only its current value. */
const constant = (value: string): Setting => ({
  value,
  validate: (input) =>
    input.toLowerCase() === value ? { value } : { error: `rkv supports only '${value}'` },
});

/** rkv has no memory limit, so only 0 is accepted. */
const noMemoryLimit: Setting = {
  value: '0',
  validate: (input) =>
    /^\d+(b|[kmg]b?)?$/i.test(input)
      ? Number.parseInt(input, 10) === 0
        ? { value: '0' }
        : { error: NO_EVICTION }
      : { error: 'argument must be a memory value' },
};

const POLICIES = [
  ...['volatile-lru', 'volatile-lfu', 'volatile-random', 'volatile-ttl'],
  ...['allkeys-lru', 'allkeys-lfu', 'allkeys-random', 'noeviction'],
];

const noEviction: Setting = {
  value: 'noeviction',
  validate(input) {
    const value = input.toLowerCase();
    if (!POLICIES.includes(value))
      return { error: `argument(s) must be one of the following: ${POLICIES.join(', ')}` };
    return value === 'noeviction' ? { value } : { error: NO_EVICTION };
  },
};

const number = (value: number, min: number): Setting => ({
  value: String(value),
  validate(input) {
    const parsed = Number(input);
    if (!/^-?\d+$/.test(input) || !Number.isSafeInteger(parsed)) {
      return { error: "argument couldn't be parsed into an integer" };
    }
    return parsed < min
      ? { error: `argument must be between ${min} and ${Number.MAX_SAFE_INTEGER} inclusive` }
      : { value: String(parsed) };
  },
});

const events = (setting: KeyspaceEventSetting): Setting => ({
  get value() {
    return formatEventFlags(setting.get());
  },
  validate: (value) =>
    parseEventFlags(value) === null
      ? { error: "Invalid event class character. Use 'Ag$lshzxeKEtmdn'." }
      : { value },
  replicate: (value) => setting.set(parseEventFlags(value) ?? 0),
});

/** A size with an optional unit, where `k` is 1000 and `kb` is 1024. */
const byteSize = (value: number): Setting => ({
  value: String(value),
  validate(input) {
    const [, digits, unit = '', binary] = /^(\d+)([kmg]?)(b?)$/.exec(input.toLowerCase()) ?? [];
    const bytes = Number(digits) * (binary ? 1024 : 1000) ** ['', 'k', 'm', 'g'].indexOf(unit);
    return Number.isSafeInteger(bytes)
      ? { value: String(bytes) }
      : { error: 'argument must be a memory value' };
  },
});

/** Redis's encoding thresholds and their defaults. Tools set them, but rkv has one encoding per type. */
function encodingThresholds(): [string, Setting][] {
  const aliased: [string, Setting][] = [
    ['hash-max-listpack-entries', number(512, 0)],
    ['hash-max-listpack-value', byteSize(64)],
    ['list-max-listpack-size', number(-2, -(2 ** 31))],
    ['zset-max-listpack-entries', number(128, 0)],
    ['zset-max-listpack-value', byteSize(64)],
  ];
  return [
    ...aliased,
    ...aliased.map(([name, setting]): [string, Setting] => [
      name.replace('listpack', 'ziplist'),
      setting,
    ]),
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
  readonly #settings: ReadonlyMap<string, Setting>;

  constructor(limits: RespLimits, keyspaceEvents: KeyspaceEventSetting) {
    this.#settings = new Map<string, Setting>([
      ['maxmemory', noMemoryLimit],
      ['maxmemory-policy', noEviction],
      ['appendonly', constant('yes')],
      ['appendfsync', constant('always')],
      ['save', constant('')],
      ['databases', immutable(MAX_USER_DATABASE + 1)],
      ['maxclients', immutable(limits.connections)],
      ['proto-max-bulk-len', immutable(MAX_VALUE_BYTES)],
      ['client-query-buffer-limit', immutable(limits.maxRequestBytes)],
      ['cluster-enabled', immutable('no')],
      ['requirepass', constant('')],
      ['notify-keyspace-events', events(keyspaceEvents)],
      [IDLE_TIMEOUT, number(0, 0)],
      [TRACKING_MAX_KEYS, number(1_000_000, 0)],
      ['tcp-keepalive', immutable(60)],
      [SLOWLOG_THRESHOLD, number(10_000, -1)],
      [SLOWLOG_LENGTH, number(128, 0)],
      [LATENCY_THRESHOLD, number(0, 0)],
      [ACL_LOG_LENGTH, number(128, 0)],
      ['acl-pubsub-default', constant('resetchannels')],
      ...encodingThresholds(),
    ]);
  }

  number(name: string): number {
    return Number(this.#settings.get(name)?.value ?? 0);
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
   * @throws {RkvError} If a cluster-wide setting could not be replicated in time.
   */
  async set(pairs: readonly (readonly [string, string])[]): Promise<string | null> {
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
    for (const [{ replicate }, value] of changes) if (replicate) await replicate(value);
    for (const [setting, value] of changes) if (!setting.replicate) setting.value = value;
    return null;
  }
}
