/** Commands as clients send them, with their request IDs and read modes. See also kv/request.ts. */

import { RkvError } from '../common/errors.js';
import type { EpochMs } from '../common/time.js';
import type { BucketRange } from '../shard/descriptor.js';
import { MAX_REQUEST_BYTES } from './limits.js';

/** A command from the command table, with its arguments. */
export interface Command {
  /** Lowercase. A subcommand is joined to its container: `object|encoding`. */
  readonly name: string;
  /** Database number: 0 to 15 for clients, or `PROBE_DATABASE`. */
  readonly database: number;
  /** The arguments after the name, in Redis's grammar. */
  readonly args: readonly Uint8Array[];
  /** Restricts a keyspace-wide command. The router sets it to the buckets that one shard must cover. */
  readonly buckets?: BucketRange | undefined;
}

/** Framing per argument, so that a million empty arguments also count toward the limit. */
export const ARGUMENT_OVERHEAD_BYTES = 8;

/** The size that counts against `MAX_REQUEST_BYTES`. */
export function requestBytes({ args }: Pick<Command, 'args'>): number {
  let bytes = args.length * ARGUMENT_OVERHEAD_BYTES;
  for (const arg of args) bytes += arg.length;
  return bytes;
}

/** Returns a `LIMIT` error, or null if the length is allowed. */
export const checkLength = (subject: string, bytes: number, maxBytes: number): RkvError | null =>
  bytes <= maxBytes
    ? null
    : new RkvError('LIMIT', `${subject} has ${bytes} bytes, the limit is ${maxBytes}`);

export const checkRequestSize = (bytes: number): RkvError | null =>
  checkLength('the request', bytes, MAX_REQUEST_BYTES);

export const ONCE = 'rkv.once';
/** How long the result of a request with an idempotency key is kept. */
export const IDEMPOTENCY_WINDOW_MS = 60 * 60 * 1000;

/** Only ASCII, so that a key means the same in an HTTP header and in a protobuf string. */
export const checkIdempotencyKey = (key: unknown): RkvError | null =>
  typeof key === 'string' && /^[ -~]{1,255}$/.test(key)
    ? null
    : new RkvError('USAGE', 'an idempotency key must have 1 to 255 printable ASCII characters');

/** Wraps the command in RKV.ONCE, unless there is no key. Throws `USAGE` for an invalid one. */
export function withIdempotencyKey(command: Command, key: string | undefined): Command {
  if (key === undefined) return command;
  const error = checkIdempotencyKey(key);
  if (error !== null) throw error;
  const { name, database, args } = command;
  return { name: ONCE, database, args: [Buffer.from(key), Buffer.from(name), ...args] };
}

/** Identifies a write for deduplication. Every retry carries the same values. */
export interface RequestId {
  /** 16 bytes as a latin1 string: a hash of the owner, then random bytes. See `scopeSession`. */
  readonly session: string;
  readonly sequence: number;
  /** Lowest sequence number the client was still waiting for at the first attempt. */
  readonly ackWatermark: number;
  readonly firstAttemptAt: EpochMs;
}

/**
 * Consistency level of a read.
 *
 * - `linearizable`: sees every acknowledged write; confirmed with a quorum (ReadIndex).
 * - `follower`: also linearizable, but served by a follower.
 * - `lease`: like `linearizable`, but with `leaderLeases on`, a leader with a valid lease skips the quorum. That assumes bounded
 *   clock drift.
 * - `stale`: may miss writes acknowledged in the last `maxStalenessMs` milliseconds.
 *
 * @see Raft dissertation, section 6.4
 */
export type ReadMode =
  | { readonly kind: 'linearizable' }
  | { readonly kind: 'follower' }
  | { readonly kind: 'lease' }
  | { readonly kind: 'stale'; readonly maxStalenessMs: number };

/** The guarantee a replica enforces for a read. `follower` only affects routing. */
export type ReadConsistency = Exclude<ReadMode, { readonly kind: 'follower' }>;

export const LINEARIZABLE = { kind: 'linearizable' } as const satisfies ReadMode;
/** The default for plain reads of applications. A read that guards a write must be `LINEARIZABLE`. */
export const LEASE = { kind: 'lease' } as const satisfies ReadMode;

/** Whether two IDs belong to tries of the same request. */
export const isSameRequest = (a: RequestId, b: RequestId | null | undefined): boolean =>
  a.sequence === b?.sequence && a.session === b.session;
