/**
 * Collects this node's SLOWLOG entries and per-second LATENCY samples. Durations run from arrival
 * to completion, so they include replication and fsync.
 */
import { asBuffer } from '../common/bytes.js';
import type { Clock } from '../common/clock.js';
import type { ApiMetrics } from '../common/metrics.js';
import type { LiveOptions } from '../config/live-options.js';
import type { Options } from '../config/options.js';
import type { Args } from '../kv/commands/spec.js';
import type { Client } from './client.js';
import type { CommandInfo } from './stats.js';

export interface SlowCommand {
  readonly id: number;
  /** Unix time in milliseconds. */
  readonly wallMs: number;
  readonly microseconds: number;
  /** Command name and arguments, truncated as in Redis. */
  readonly tokens: readonly string[];
  readonly address: string;
  readonly name: string;
  readonly user: string;
}

interface LatencySample {
  /** Unix time in seconds. */
  readonly timestamp: number;
  ms: number;
}

interface CompletedCommand {
  readonly entry: CommandInfo;
  readonly args: Args;
  /** Monotonic milliseconds. */
  readonly arrivedAt: number;
}

const MAX_TOKENS = 32;
const MAX_TOKEN_LENGTH = 128;
const MAX_SAMPLES = 160;

function truncateCommand(entry: CommandInfo, args: readonly Uint8Array[]): string[] {
  const tokens = entry.fullName.split('|');
  const capacity = MAX_TOKENS - tokens.length;
  const shown = args.length > capacity ? capacity - 1 : args.length;
  for (let i = 0; i < shown; i++) {
    const arg = args[i] as Uint8Array;
    const text = asBuffer(arg).toString('latin1', 0, MAX_TOKEN_LENGTH);
    const omitted = arg.length - MAX_TOKEN_LENGTH;
    tokens.push(omitted > 0 ? `${text}... (${omitted} more bytes)` : text);
  }
  if (shown < args.length) tokens.push(`... (${args.length - shown} more arguments)`);
  return tokens;
}

export class Slowlog {
  readonly #clock: Clock;
  readonly #metrics: ApiMetrics;
  readonly #options: Options;
  /** Oldest first. Grows to twice the configured length to amortize trimming. */
  #entries: SlowCommand[] = [];
  #nextId = 0;
  /** At most one per second, oldest first. */
  samples: LatencySample[] = [];
  /** The maximum since LATENCY RESET. */
  maxLatencyMs = 0;

  constructor(clock: Clock, options: LiveOptions, metrics: ApiMetrics) {
    this.#metrics = metrics;
    this.#clock = clock;
    this.#options = options.values;
    options.watch(['slowlogMaxLength'], () => this.#trim());
  }

  /** Updates the command's stats and logs it if it was slow. Returns the current monotonic time. */
  onCompleted(client: Client, { entry, args, arrivedAt }: CompletedCommand): number {
    const now = this.#clock.monotonic();
    const microseconds = (now - arrivedAt) * 1000;
    this.#metrics.observe(now - arrivedAt);
    this.#metrics.countCommand(entry.fullName, now - arrivedAt);
    if (client.mode === 'cluster') this.#metrics.followingRequests++;
    entry.stats.calls++;
    entry.stats.microseconds += microseconds;
    entry.stats.histogram[32 - Math.clz32(microseconds)]!++;
    const { latencyThresholdMs, slowlogThresholdUs, slowlogMaxLength } = this.#options;
    if (latencyThresholdMs > 0 && microseconds >= latencyThresholdMs * 1000)
      this.#sample(Math.floor(this.#clock.wall() / 1000), microseconds / 1000);
    if (microseconds >= slowlogThresholdUs && slowlogThresholdUs >= 0 && slowlogMaxLength > 0)
      this.#log(client, truncateCommand(entry, redactSecrets(entry, args)), microseconds);
    return now;
  }

  /** Newest first. */
  get entries(): readonly SlowCommand[] {
    this.#trim();
    return [...this.#entries].reverse();
  }

  #log({ address, name, caller }: Client, tokens: string[], microseconds: number): void {
    this.#entries.push({
      id: this.#nextId++,
      wallMs: this.#clock.wall(),
      microseconds: Math.round(microseconds),
      tokens,
      address,
      name,
      user: caller.user,
    });
    if (this.#entries.length >= 2 * this.#options.slowlogMaxLength) this.#trim();
  }

  #sample(timestamp: number, ms: number): void {
    this.maxLatencyMs = Math.max(this.maxLatencyMs, ms);
    const last = this.samples.at(-1);
    if (last?.timestamp === timestamp) last.ms = Math.max(last.ms, ms);
    else this.samples.push({ timestamp, ms });
    if (this.samples.length > MAX_SAMPLES) this.samples.shift();
  }

  #trim(): void {
    this.#entries.splice(0, this.#entries.length - this.#options.slowlogMaxLength);
  }

  /** Returns the number of entries removed. */
  reset(): number {
    return Math.min(this.#entries.splice(0).length, this.#options.slowlogMaxLength);
  }

  resetLatency(): number {
    const events = this.samples.length > 0 ? 1 : 0;
    this.samples = [];
    this.maxLatencyMs = 0;
    return events;
  }
}

const REDACTED = Buffer.from('(redacted)');

/** Redacts passwords from the arguments shown by MONITOR, SLOWLOG and the audit log. */
export function redactSecrets({ spec }: CommandInfo, args: Args): Args {
  if (spec.secrets === undefined) return args;
  // A set keeps this linear: AUTH accepts any number of arguments, all of them secret.
  const secrets = new Set(spec.secrets(args));
  return secrets.size === 0 ? args : args.map((arg, i) => (secrets.has(i) ? REDACTED : arg));
}
