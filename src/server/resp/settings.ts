/**
 * The CONFIG parameters that Redis clients and frameworks commonly use. Most are read-only
 * descriptions of rkv's behavior. A parameter that has no effect can only be set to its current
 * value.
 */
import { MAX_VALUE_BYTES } from '../../common/limits.js';
import { MAX_USER_DATABASE } from '../gate.js';
import type { RespLimits } from './types.js';

interface Setting {
  value: string;
  /** Returns the normalized value or an error. Absent for immutable settings. */
  readonly accept?: (value: string) => { readonly value: string } | { readonly why: string };
}

export const SLOWLOG_THRESHOLD = 'slowlog-log-slower-than';
export const SLOWLOG_LENGTH = 'slowlog-max-len';
export const LATENCY_THRESHOLD = 'latency-monitor-threshold';
export const IDLE_TIMEOUT = 'timeout';

const fixed = (value: string | number): Setting => ({ value: String(value) });

/** A setting that accepts only its current value. `redisValues` lists what Redis would accept. */
const constant = (value: string, known: readonly string[] = []): Setting => ({
  value,
  accept(asked) {
    const wanted = asked.toLowerCase();
    if (wanted === value) return { value };
    return known.length === 0 || known.includes(wanted)
      ? { why: `rkv supports only '${value}'` }
      : { why: `argument(s) must be one of the following: ${known.join(', ')}` };
  },
});

/** rkv has no memory limit, so only 0 is accepted. */
const noMemoryLimit: Setting = {
  value: '0',
  accept: (asked) =>
    /^\d+(b|[kmg]b?)?$/i.test(asked)
      ? Number.parseInt(asked, 10) === 0
        ? { value: '0' }
        : { why: "rkv supports only '0'" }
      : { why: 'argument must be a memory value' },
};

const POLICIES = [
  ...['volatile-lru', 'volatile-lfu', 'volatile-random', 'volatile-ttl'],
  ...['allkeys-lru', 'allkeys-lfu', 'allkeys-random', 'noeviction'],
];

const number = (value: number, min: number): Setting => ({
  value: String(value),
  accept(asked) {
    const parsed = Number(asked);
    if (!/^-?\d+$/.test(asked) || !Number.isSafeInteger(parsed)) {
      return { why: "argument couldn't be parsed into an integer" };
    }
    return parsed < min
      ? { why: `argument must be between ${min} and ${Number.MAX_SAFE_INTEGER} inclusive` }
      : { value: String(parsed) };
  },
});

const EVENT_CLASSES = 'Ag$lshzxetdmnKE';

/** Stored and reported, but keyspace notifications are not implemented. */
const events: Setting = {
  value: '',
  accept: (asked) =>
    [...asked].every((letter) => EVENT_CLASSES.includes(letter))
      ? { value: [...EVENT_CLASSES].filter((letter) => asked.includes(letter)).join('') }
      : { why: "Invalid event class character. Use 'Ag$lshzxeKEtmdn'." },
};

export class Settings {
  readonly #rows: ReadonlyMap<string, Setting>;

  constructor(limits: RespLimits) {
    this.#rows = new Map<string, Setting>([
      ['maxmemory', noMemoryLimit],
      ['maxmemory-policy', constant('noeviction', POLICIES)],
      ['appendonly', constant('yes')],
      ['appendfsync', constant('always')],
      ['save', constant('')],
      ['databases', fixed(MAX_USER_DATABASE + 1)],
      ['maxclients', fixed(limits.connections)],
      ['proto-max-bulk-len', fixed(MAX_VALUE_BYTES)],
      ['client-query-buffer-limit', fixed(limits.maxRequestBytes)],
      ['cluster-enabled', fixed('no')],
      ['requirepass', constant('')],
      ['notify-keyspace-events', { ...events }],
      [IDLE_TIMEOUT, number(0, 0)],
      ['tcp-keepalive', fixed(60)],
      [SLOWLOG_THRESHOLD, number(10_000, -1)],
      [SLOWLOG_LENGTH, number(128, 0)],
      [LATENCY_THRESHOLD, number(0, 0)],
    ]);
  }

  number(name: string): number {
    return Number(this.#rows.get(name)?.value ?? 0);
  }

  /** Returns the name and value of each matching setting. */
  find(matches: (name: string) => boolean): [string, string][] {
    const found: [string, string][] = [];
    for (const [name, { value }] of this.#rows) if (matches(name)) found.push([name, value]);
    return found;
  }

  /** Applies all changes or none. Returns Redis's error text, or null on success. */
  set(pairs: readonly (readonly [string, string])[]): string | null {
    const changes: [Setting, string][] = [];
    const seen = new Set<string>();
    for (const [asked, wanted] of pairs) {
      const name = asked.toLowerCase();
      const row = this.#rows.get(name);
      if (row === undefined) {
        return `ERR Unknown option or number of arguments for CONFIG SET - '${asked}'`;
      }
      const failed = `ERR CONFIG SET failed (possibly related to argument '${asked}')`;
      if (seen.has(name)) return `${failed} - duplicate parameter`;
      seen.add(name);
      if (row.accept === undefined) return `${failed} - can't set immutable config`;
      const verdict = row.accept(wanted);
      if ('why' in verdict) return `${failed} - ${verdict.why}`;
      changes.push([row, verdict.value]);
    }
    for (const [row, value] of changes) row.value = value;
    return null;
  }
}
