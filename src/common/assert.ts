/**
 * Assertions stay enabled in production. A failure is fatal to the replica or node, because its
 * state can no longer be trusted.
 */
export class AssertionError extends Error {
  override readonly name = 'AssertionError';
}

export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/** Compile-time exhaustiveness check for a `switch` over a union. */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable: ${JSON.stringify(value)}`);
}

/** Returns `value`, asserting that it is neither null nor undefined. */
export function must<T>(value: T | undefined | null, description: string): T {
  if (value === undefined || value === null) throw new AssertionError(`missing: ${description}`);
  return value;
}
