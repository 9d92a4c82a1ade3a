/**
 * Feeds Redis commands to the node's slow log, and collects LATENCY samples. Durations run from arrival
 * to completion, so they include replication and fsync.
 */
import type { Clock } from '../../common/clock.js';
import type { ApiMetrics } from '../../common/metrics.js';
import { Phase, Trace } from '../../common/trace.js';
import type { LiveOptions } from '../../config/live-options.js';
import type { Options } from '../../config/options.js';
import type { Request } from '../../kv/request.js';
import type { Args } from '../../kv/spec/spec.js';
import type { SlowRequests } from '../../server/slow-requests.js';
import type { Client } from '../connection/client.js';
import type { CommandInfo } from './stats.js';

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
  readonly trace: Trace | null;
  readonly request: Request | null;
}

const MAX_SAMPLES = 160;

export class Slowlog {
  readonly #clock: Clock;
  readonly #metrics: ApiMetrics;
  readonly #options: Options;
  readonly requests: SlowRequests;
  /** At most one per second, oldest first. */
  samples: LatencySample[] = [];
  /** The maximum since LATENCY RESET. */
  maxLatencyMs = 0;

  constructor(clock: Clock, options: LiveOptions, metrics: ApiMetrics, requests: SlowRequests) {
    this.#metrics = metrics;
    this.#clock = clock;
    this.#options = options.values;
    this.requests = requests;
  }

  /** Updates the command's stats and logs it if it was slow. Returns the current monotonic time. */
  onCompleted(client: Client, command: CompletedCommand): number {
    const { entry, arrivedAt } = command;
    const now = this.#clock.monotonic();
    const microseconds = (now - arrivedAt) * 1000;
    this.#metrics.observe(now - arrivedAt);
    this.#metrics.countCommand(entry.fullName, now - arrivedAt);
    if (client.mode === 'cluster') this.#metrics.followingRequests++;
    entry.stats.calls++;
    entry.stats.microseconds += microseconds;
    entry.stats.histogram[32 - Math.clz32(microseconds)]!++;
    const { latencyThresholdMs } = this.#options;
    if (latencyThresholdMs > 0 && microseconds >= latencyThresholdMs * 1000)
      this.#sample(Math.floor(this.#clock.wall() / 1000), microseconds / 1000);
    if (this.requests.isSlow(now - arrivedAt)) this.#log(client, command, now);
    return now;
  }

  #log({ address, name, caller }: Client, command: CompletedCommand, now: number): void {
    const { entry, args, arrivedAt, request } = command;
    // Without a trace, a local command has run at once, and a data command has only waited.
    const trace =
      command.trace ?? new Trace(this.#clock, Phase.execution, request === null ? arrivedAt : now);
    const redacted = { name: entry.fullName, args: redactSecrets(entry, args) };
    const origin = { api: 'redis', address, name, user: caller.user } as const;
    this.requests.add(origin, redacted, trace, now, arrivedAt);
  }

  #sample(timestamp: number, ms: number): void {
    this.maxLatencyMs = Math.max(this.maxLatencyMs, ms);
    const last = this.samples.at(-1);
    if (last?.timestamp === timestamp) last.ms = Math.max(last.ms, ms);
    else this.samples.push({ timestamp, ms });
    if (this.samples.length > MAX_SAMPLES) this.samples.shift();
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
