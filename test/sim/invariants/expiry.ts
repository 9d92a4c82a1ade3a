/**
 * A key or field exists until it expires, within a tolerance, and an expired or overwritten value
 * never reappears. The tolerance covers cluster time slewing (10%), the clock difference between
 * successive leaders (`EARLY_MS`), and the time that a frozen leader's clocks have missed.
 */
import type { Outcome } from '../workload/client.js';
import { assertInvariant, type Invariant } from './invariant.js';

/** Tolerances: a fraction of the TTL for slewing, plus a fixed amount for early expiry. */
export const SLEW = 0.15;
export const EARLY_MS = 1_000;
/** Fixed tolerance for late expiry. */
export const LATE_MS = 3_000;

/** An operation that set or removed the TTL. */
interface Change {
  /** Infinity means no expiry. */
  readonly ttlMs: number;
  readonly call: number;
  /** Latest time at which it took effect; Infinity if the outcome is unknown. */
  end: number;
}

interface Write extends Change {
  /** Null for a delete. */
  readonly value: string | null;
}

interface Read {
  readonly value: string | null;
  readonly call: number;
  readonly end: number;
}

interface KeyHistory {
  readonly writes: Write[];
  /** TTL changes that kept the value. */
  readonly changes: Change[];
  readonly reads: Read[];
}

/** Returns the operations that may have been the last one before `read`. */
function lastBefore<T extends Change>(read: Read, all: readonly T[]): readonly T[] {
  let since = Number.NEGATIVE_INFINITY;
  for (const { call, end } of all) if (end < read.call && call > since) since = call;
  return all.filter(({ call, end }) => call < read.end && end >= since);
}

export class Expiry implements Invariant {
  readonly name = 'expiry';
  checks = 0;
  readonly #keys = new Map<string, KeyHistory>();

  onOutcome({ operation, call, return: returned, result, reply }: Outcome): void {
    if (result === 'refused') return;
    const end = result === 'ok' ? returned : Number.POSITIVE_INFINITY;
    for (const event of operation.expiryEvents) {
      const { writes, changes, reads } = this.#keyHistory(event.key);
      if (event.kind === 'write') {
        // Model a delete as a value that has always been expired.
        const ttlMs = event.value === null ? Number.NEGATIVE_INFINITY : event.ttlMs;
        writes.push({ value: event.value, ttlMs, call, end });
      } else if (event.kind === 'change') {
        if (reply === undefined || event.applied(reply))
          changes.push({ ttlMs: event.ttlMs, call, end });
      } else {
        const value = reply === undefined ? undefined : event.seen(reply);
        if (value !== undefined) reads.push({ value, call, end });
      }
    }
  }

  #keyHistory(key: string): KeyHistory {
    let history = this.#keys.get(key);
    if (history === undefined) {
      history = { writes: [], changes: [], reads: [] };
      this.#keys.set(key, history);
    }
    return history;
  }

  /**
   * Checks the history so far.
   *
   * @param leadMs - How far the other clocks may have been ahead of a frozen leader's.
   * @param lagMs - How far cluster time may have lagged.
   */
  check(leadMs = 0, lagMs = 0): void {
    for (const [key, history] of this.#keys) {
      const writeByRead = this.#matchReads(key, history);
      for (const read of history.reads) {
        const write = writeByRead.get(read);
        if (write === undefined) this.#assertExpired(key, read, history, leadMs);
        else this.#assertLive(key, read, write, history, leadMs + lagMs);
      }
    }
  }

  /**
   * Maps each read to its write. A write that was read had taken effect by then, which bounds its
   * end.
   */
  #matchReads(key: string, { writes, reads }: KeyHistory): ReadonlyMap<Read, Write> {
    const byValue = new Map(writes.map((write) => [write.value, write]));
    const writeByRead = new Map<Read, Write>();
    for (const read of reads) {
      if (read.value === null) continue;
      const write = byValue.get(read.value);
      assertInvariant(this.name, write !== undefined && write.call < read.end, () => {
        return `${key} = ${read.value?.slice(0, 20)} at ${read.end} ms had not been written`;
      });
      write.end = Math.min(write.end, read.end);
      writeByRead.set(read, write);
    }
    return writeByRead;
  }

  /** The key was absent, so one of its possible last updates must have expired. */
  #assertExpired(key: string, read: Read, { writes, changes }: KeyHistory, leadMs: number): void {
    const earliest = ({ call, ttlMs }: Change): number =>
      call + ttlMs * (1 - SLEW) - EARLY_MS - leadMs;
    // No write is known to have completed before the read.
    if (writes.every(({ end }) => end >= read.call)) return;
    this.checks++;
    const last = lastBefore(read, [...writes, ...changes]);
    assertInvariant(
      this.name,
      last.some((candidate) => read.end >= earliest(candidate)),
      () => {
        const description = last
          .map(({ call, ttlMs }) => `at ${call} ms for ${ttlMs} ms`)
          .join(', or ');
        return `${key} was set ${description} and is gone at ${read.end} ms`;
      },
    );
  }

  #assertLive(
    key: string,
    read: Read,
    write: Write,
    { writes, changes, reads }: KeyHistory,
    lateMs: number,
  ): void {
    const value = write.value?.slice(0, 20);
    this.checks++;
    assertInvariant(this.name, lastBefore(read, writes).includes(write), () => {
      return `${key} = ${value} was replaced after ${write.end} ms and is back at ${read.end} ms`;
    });
    // An expiry computed while cluster time was ahead is late by that much after correction.
    const latest = ({ end, ttlMs }: Change): number => end + ttlMs * (1 + SLEW) + LATE_MS + lateMs;
    const later = changes.filter(({ call, end }) => call < read.end && end > write.call);
    const last = lastBefore(read, [write, ...later]).map(latest);
    assertInvariant(this.name, read.call <= Math.max(...last), () => {
      return `${key} = ${value} was set by ${write.end} ms with a TTL of ${write.ttlMs} ms and still exists at ${read.call} ms`;
    });
    const gone = reads.find(
      (candidate) =>
        candidate.value === null && candidate.call > write.end && candidate.end < read.call,
    );
    assertInvariant(this.name, gone === undefined, () => {
      return `${key} = ${value} was gone at ${gone?.end} ms and is back at ${read.end} ms`;
    });
  }
}
