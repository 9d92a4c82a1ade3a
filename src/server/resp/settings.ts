/**
 * The CONFIG parameters that Redis clients and frameworks commonly use. Most are read-only
 * descriptions of rkv's behavior. A parameter that has no effect can only be set to its current
 * value.
 */
import { MAX_VALUE_BYTES } from '../../common/limits.js';
import { MAX_USER_DATABASE } from '../validator.js';
import type { RespLimits } from './types.js';

interface Setting {
  value: string;
  /** Returns the normalized value or an error. Absent for immutable settings. */
  readonly validate?: (value: string) => { readonly value: string } | { readonly error: string };
}

export const SLOWLOG_THRESHOLD = 'slowlog-log-slower-than';
export const SLOWLOG_LENGTH = 'slowlog-max-len';
export const LATENCY_THRESHOLD = 'latency-monitor-threshold';
export const IDLE_TIMEOUT = 'timeout';

const immutable = (value: string | number): Setting => ({ value: String(value) });

/** A setting that accepts only its current value. `redisValues` lists what Redis would accept. */
const constant = (value: string, redisValues: readonly string[] = []): Setting => ({
  value,
  validate(input) {
    const normalized = input.toLowerCase();
    if (normalized === value) return { value };
    return redisValues.length === 0 || redisValues.includes(normalized)
      ? { error: `rkv supports only '${value}'` }
      : { error: `argument(s) must be one of the following: ${redisValues.join(', ')}` };
  },
});

/** rkv has no memory limit, so only 0 is accepted. */
const noMemoryLimit: Setting = {
  value: '0',
  validate: (input) =>
    /^\d+(b|[kmg]b?)?$/i.test(input)
      ? Number.parseInt(input, 10) === 0
        ? { value: '0' }
        : { error: "rkv supports only '0'" }
      : { error: 'argument must be a memory value' },
};

const POLICIES = [
  ...['volatile-lru', 'volatile-lfu', 'volatile-random', 'volatile-ttl'],
  ...['allkeys-lru', 'allkeys-lfu', 'allkeys-random', 'noeviction'],
];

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

const EVENT_CLASSES = 'Ag$lshzxetdmnKE';

/** Stored and reported, but keyspace notifications are not implemented. */
const events: Setting = {
  value: '',
  validate: (input) =>
    [...input].every((letter) => EVENT_CLASSES.includes(letter))
      ? { value: [...EVENT_CLASSES].filter((letter) => input.includes(letter)).join('') }
      : { error: "Invalid event class character. Use 'Ag$lshzxeKEtmdn'." },
};

export class Settings {
  readonly #settings: ReadonlyMap<string, Setting>;

  constructor(limits: RespLimits) {
    this.#settings = new Map<string, Setting>([
      ['maxmemory', noMemoryLimit],
      ['maxmemory-policy', constant('noeviction', POLICIES)],
      ['appendonly', constant('yes')],
      ['appendfsync', constant('always')],
      ['save', constant('')],
      ['databases', immutable(MAX_USER_DATABASE + 1)],
      ['maxclients', immutable(limits.connections)],
      ['proto-max-bulk-len', immutable(MAX_VALUE_BYTES)],
      ['client-query-buffer-limit', immutable(limits.maxRequestBytes)],
      ['cluster-enabled', immutable('no')],
      ['requirepass', constant('')],
      ['notify-keyspace-events', { ...events }],
      [IDLE_TIMEOUT, number(0, 0)],
      ['tcp-keepalive', immutable(60)],
      [SLOWLOG_THRESHOLD, number(10_000, -1)],
      [SLOWLOG_LENGTH, number(128, 0)],
      [LATENCY_THRESHOLD, number(0, 0)],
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

  /** Applies all changes or none. Returns Redis's error text, or null on success. */
  set(pairs: readonly (readonly [string, string])[]): string | null {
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
    for (const [setting, value] of changes) setting.value = value;
    return null;
  }
}
