/** The words of a load run: what is asked for, what one operation was, what came out. */
import type { RkvError } from '../../common/errors.js';
import type { Reply } from '../../common/reply.js';
import type { Command } from '../../common/request.js';
import type { LatencySummary } from './histogram.js';
import type { Distribution } from './keys.js';

/** Whatever takes commands: the client, or a test's twin of it. */
export interface Target {
  /** `done` is called exactly once. */
  submit(command: Command, done: (answer: Reply | RkvError) => void): void;
}

export interface LoadOptions {
  /** Callers that each wait for their own answers. */
  readonly callers: number;
  /** Requests each caller has on the way at once. */
  readonly inFlight: number;
  /** Open loop: so many requests a second, whatever the answers do. Null: closed loop. */
  readonly rate: number | null;
  readonly valueBytes: number;
  /** Share of reads, 0 to 1. */
  readonly reads: number;
  readonly durationMs: number;
  /** Runs before anything is measured. */
  readonly warmupMs: number;
  readonly keys: number;
  readonly distribution: Distribution;
  readonly seed: number;
  /** Writes are numbered from the next one on. */
  readonly lastId: number;
  /** Of this run alone; its values begin with it. */
  readonly word: string;
}

/** One operation that has ended. Times are microseconds on the run's own clock. */
export interface Operation {
  readonly caller: number;
  readonly kind: 'get' | 'set';
  /** Number of the key. */
  readonly key: number;
  /** Number of the write, from 1; 0 for a read. */
  readonly id: number;
  /** When it was sent, also in an open loop. */
  readonly callUs: number;
  readonly returnUs: number;
  readonly answer: Reply | RkvError;
}

export type Observer = (operation: Operation) => void;

export interface LoadResult {
  /** Of the measured part, as all that follows. */
  readonly elapsedMs: number;
  /** That were on their way in it and ended well, be it later. */
  readonly operations: number;
  /** Of those that ended in it. */
  readonly perSecond: number;
  readonly writes: LatencySummary;
  readonly reads: LatencySummary;
  readonly all: LatencySummary;
  /** The longest time in which no operation ended well. */
  readonly longestStallMs: number;
  /** How many operations failed, by code. */
  readonly errors: Readonly<Record<string, number>>;
  /** Open loop: requests that were due, but no caller was free for them until the end. */
  readonly unsent: number;
}
