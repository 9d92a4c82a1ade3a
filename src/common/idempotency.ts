/** Attaches a caller's idempotency key to a write, by wrapping it in RKV.ONCE. */
import { toByteKey } from './bytes.js';
import { RkvError } from './errors.js';
import type { Command } from './request.js';

export const ONCE = 'rkv.once';
/** How long the result of a request with an idempotency key is kept. */
export const IDEMPOTENCY_WINDOW_MS = 60 * 60 * 1000;

/** Only ASCII, so that a key means the same in an HTTP header and in a protobuf string. */
export const checkIdempotencyKey = (key: unknown): RkvError | null =>
  typeof key === 'string' && /^[ -~]{1,255}$/.test(key)
    ? null
    : new RkvError('USAGE', 'an idempotency key must have 1 to 255 printable ASCII characters');

/** Returns the command unchanged if there is no key. Throws `USAGE` for an invalid one. */
export function withIdempotencyKey(command: Command, key: string | undefined): Command {
  if (key === undefined) return command;
  const error = checkIdempotencyKey(key);
  if (error !== null) throw error;
  const { name, database, args } = command;
  return { name: ONCE, database, args: [Buffer.from(key), Buffer.from(name), ...args] };
}

/** Returns the command inside an RKV.ONCE whose arity has been checked. */
export const wrappedCommand = ({ database, args }: Omit<Command, 'name'>): Command => ({
  name: toByteKey(args[1] as Uint8Array).toLowerCase(),
  database,
  args: args.slice(2),
});
