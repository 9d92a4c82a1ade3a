/**
 * This node's slow log, for all client APIs. It keeps the newest entries, as Redis does, and the slowest
 * of the last hour. Those are ranked separately for each main (longest) phase, because the requests that
 * wait for a long script are many, and can take longer than the script itself.
 */
import { SLOWEST_PER_PHASE, type SlowlogEntry } from '../api/diagnostics.js';
import type { Command } from '../api/request.js';
import { asBuffer } from '../common/bytes.js';
import type { Clock } from '../common/clock.js';
import { PHASE_NAMES, Phase, type Trace } from '../common/trace.js';
import type { LiveOptions } from '../config/live-options.js';
import type { Options } from '../config/options.js';

/** Where a request came from. */
export type RequestOrigin = Pick<SlowlogEntry, 'api' | 'address' | 'name' | 'user'>;

export interface SlowRequest {
  readonly id: number;
  /** Unix time in milliseconds. */
  readonly wallMs: number;
  readonly microseconds: number;
  /** Command name and arguments, truncated as in Redis. */
  readonly tokens: readonly string[];
  readonly origin: RequestOrigin;
  /** The time before `trace` began, which the commands of a pipelined group share. */
  readonly pipelineMs: number;
  readonly trace: Trace;
}

interface Window {
  /** Monotonic milliseconds. */
  readonly startedAt: number;
  /** By main phase, slowest first. */
  readonly slowest: SlowRequest[][];
}

const MAX_TOKENS = 32;
const MAX_TOKEN_LENGTH = 128;
/** The slowest entries expire one window at a time, which reveals those of the later windows. */
const WINDOW_MS = 5 * 60_000;
const RETENTION_MS = 60 * 60_000;
/** Shorter waits for a long command are only logged, and cause no finding. */
const BLOCKED_MS = 500;
const BLOCKED_RETENTION_MS = 60_000;

function truncateCommand({ name, args }: Pick<Command, 'name' | 'args'>): string[] {
  const tokens = name.includes('|') ? name.split('|') : [name];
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

function mainPhase({ pipelineMs, trace: { times } }: SlowRequest): number {
  let main = 0;
  for (let phase = 1; phase < times.length; phase++) if (times[phase]! > times[main]!) main = phase;
  return pipelineMs > times[main]! ? Phase.pipeline : main;
}

/** Milliseconds by phase name, rounded to microseconds, without the phases that took no time. */
export function phasesOf({ pipelineMs, trace }: SlowRequest): SlowlogEntry['phasesMs'] {
  const phases = trace.times
    .with(Phase.pipeline, pipelineMs)
    .map((ms, phase) => [PHASE_NAMES[phase], Math.round(ms * 1000) / 1000] as const);
  return Object.fromEntries(phases.filter(([, ms]) => ms > 0));
}

export class SlowRequests {
  readonly #clock: Clock;
  readonly #options: Options;
  /** Oldest first. Grows to twice the configured length to amortize trimming. */
  readonly #entries: SlowRequest[] = [];
  /** Oldest first. */
  #windows: Window[] = [];
  #nextId = 0;
  #lastBlockedAt = -Infinity;

  constructor(clock: Clock, options: LiveOptions) {
    this.#clock = clock;
    this.#options = options.values;
    options.watch(['slowlogMaxLength'], () => this.#trim());
  }

  /** Whether a request of this duration belongs in the log. */
  isSlow(durationMs: number): boolean {
    const { slowlogThresholdUs, slowlogMaxLength } = this.#options;
    return (
      durationMs * 1000 >= slowlogThresholdUs && slowlogThresholdUs >= 0 && slowlogMaxLength > 0
    );
  }

  /**
   * Logs a request that has ended, and stops its trace. Times are monotonic milliseconds.
   *
   * @param command - Must contain no passwords.
   */
  add(
    origin: RequestOrigin,
    command: Pick<Command, 'name' | 'args'>,
    trace: Trace,
    now: number,
    arrivedAt = trace.startedAt,
  ): void {
    trace.stop(now);
    if (trace.times[Phase.blockedByLongCommand]! >= BLOCKED_MS) this.#lastBlockedAt = now;
    const entry = {
      id: this.#nextId++,
      wallMs: this.#clock.wall(),
      microseconds: Math.round((now - arrivedAt) * 1000),
      tokens: truncateCommand(command),
      origin,
      pipelineMs: trace.startedAt - arrivedAt,
      trace,
    };
    if (this.#entries.push(entry) >= 2 * this.#options.slowlogMaxLength) this.#trim();
    const slowest = this.#windowAt(now).slowest[mainPhase(entry)] as SlowRequest[];
    if (entry.microseconds <= (slowest[SLOWEST_PER_PHASE - 1]?.microseconds ?? -1)) return;
    slowest.push(entry);
    slowest.sort((a, b) => b.microseconds - a.microseconds).splice(SLOWEST_PER_PHASE);
  }

  /** Newest first. */
  get newest(): readonly SlowRequest[] {
    this.#trim();
    return this.#entries.toReversed();
  }

  /** The slowest entries of each main phase in each window, in no particular order. */
  get slowest(): readonly SlowRequest[] {
    this.#expireWindows(this.#clock.monotonic());
    return this.#windows.flatMap(({ slowest }) => slowest.flat());
  }

  /** Whether a request of the last minute waited half a second or more for a long command. */
  get hasBlockedRequests(): boolean {
    return this.#clock.monotonic() - this.#lastBlockedAt < BLOCKED_RETENTION_MS;
  }

  /** Clears both lists. Returns the length that `newest` had. */
  reset(): number {
    this.#lastBlockedAt = -Infinity;
    this.#windows = [];
    return Math.min(this.#entries.splice(0).length, this.#options.slowlogMaxLength);
  }

  #windowAt(now: number): Window {
    const last = this.#windows.at(-1);
    if (last !== undefined && now < last.startedAt + WINDOW_MS) return last;
    this.#expireWindows(now);
    const window = { startedAt: now, slowest: PHASE_NAMES.map(() => []) };
    this.#windows.push(window);
    return window;
  }

  #expireWindows(now: number): void {
    this.#windows = this.#windows.filter(({ startedAt }) => now < startedAt + RETENTION_MS);
  }

  #trim(): void {
    const { slowlogMaxLength } = this.#options;
    this.#entries.splice(0, this.#entries.length - slowlogMaxLength);
    if (slowlogMaxLength === 0) this.#windows = [];
  }
}
