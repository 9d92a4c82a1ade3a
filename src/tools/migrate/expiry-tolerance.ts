/** Compares expiry times in Unix milliseconds, allowing for clocks that differ. */

/**
 * Returns the source's Unix time in milliseconds. This machine's clock must not decide what is about to
 * expire: if it were a day ahead, no session with less than a day left would be verified.
 */
export type SourceClock = () => number;

export const expiresWithin = (expiresAt: number | null, ms: number, now: SourceClock): boolean =>
  expiresAt !== null && expiresAt <= now() + ms;

export const isSameExpiry = (
  expected: number | null,
  actual: number | null,
  ttlMs: number,
  lagMs = 0,
): boolean =>
  expected === null || actual === null
    ? expected === actual
    : actual >= expected - ttlMs && actual <= expected + ttlMs + lagMs;
