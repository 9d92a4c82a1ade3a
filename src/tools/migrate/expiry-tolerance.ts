/** Compares expiry times in Unix milliseconds, allowing for clocks that differ. */

export const expiresWithin = (expiresAt: number | null, ms: number): boolean =>
  expiresAt !== null && expiresAt <= Date.now() + ms;

export const isSameExpiry = (
  expected: number | null,
  actual: number | null,
  ttlMs: number,
  lagMs = 0,
): boolean =>
  expected === null || actual === null
    ? expected === actual
    : actual >= expected - ttlMs && actual <= expected + ttlMs + lagMs;
