/** Decides which of a connection's pipelined commands may start, and which can share a log entry. */

import type { RoutedResponse } from '../../cluster/router/types.js';
import { RkvError } from '../../common/errors.js';
import { NameMap } from '../../common/map-key.js';
import { isArrayReply } from '../../common/reply.js';
import { type BatchRequest, batchRequest, type CommandRequest } from '../../kv/request.js';
import type { PendingCommand } from './pending-command.js';
import type { RespLimits } from './types.js';

/** Keeps a batch well below the limits of a log entry. */
const MAX_COMMANDS = 128;
/** A batch shares one execution budget, and is rerun as a whole when it finds an undeclared key. */
const MAX_SCRIPTS = 32;
const MAX_BYTES = 64 * 1024;

/** RKV.* commands are excluded because the writes of a transaction share one revision. */
const isBatchable = ({ entry, keys, mayBatch }: PendingCommand): boolean =>
  mayBatch && entry.writes && keys?.length === 1 && entry.spec.group !== 'rkv';

/**
 * Batches a connection's pipelined writes to one key, such as repeated INCRs or HSETs. They would
 * otherwise run one at a time; as a transaction they keep their order and need only one log entry.
 * Consecutive scripts are batched too, since libraries send many at once over one connection.
 *
 * @returns `first` and the chain of batchable commands blocked only by it.
 */
export function collectBatch(first: PendingCommand): readonly PendingCommand[] {
  const batch = [first];
  if (!isBatchable(first)) return batch;
  let bytes = first.size;
  const maxLength = first.entry.ordering === 'script' ? MAX_SCRIPTS : MAX_COMMANDS;
  for (let last = first; batch.length < maxLength; ) {
    const { dependents } = last;
    const next = dependents?.length === 1 ? dependents[0] : undefined;
    if (next === undefined || next.blockers > 1 || !isBatchable(next)) break;
    bytes += next.size;
    if (bytes > MAX_BYTES) break;
    batch.push(next);
    last = next;
  }
  return batch;
}

export const combine = (batch: readonly PendingCommand[]): BatchRequest =>
  batchRequest(batch.map(({ request }) => request as CommandRequest));

/**
 * Returns one result per command, or null if the batch had no effect and its commands may succeed
 * alone: it exceeded a limit, wrote a key that has a watcher, or was rejected for low disk space,
 * which still allows deletes.
 */
export function splitBatchResult(
  result: RoutedResponse,
  count: number,
): readonly RoutedResponse[] | null {
  if (result instanceof RkvError)
    return result.code === 'FULL' || result.kind === 'usage' ? null : new Array(count).fill(result);
  return isArrayReply(result) ? result : null;
}

interface KeyUse {
  /** The most recent write, until it completes. */
  writer: PendingCommand | null;
  /** Unfinished reads issued after that write. */
  readers: Set<PendingCommand> | null;
  /** Number of pending commands that use the key. */
  uses: number;
}

/**
 * Orders one connection's concurrent commands per key. A write waits for all earlier commands on
 * its keys, and a read waits for the last write. Consecutive writes cannot overlap, because the
 * router might retry the first after the second has succeeded.
 */
export class KeyOrder {
  readonly #uses = new NameMap<KeyUse>();

  get size(): number {
    return this.#uses.size;
  }

  /** Registers a command and counts its dependencies in `pending.blockers`. */
  enter(pending: PendingCommand, keys: readonly string[], isWrite: boolean): void {
    pending.keys = keys;
    for (const key of keys) {
      let use = this.#uses.get(key);
      if (use === undefined) {
        use = { writer: null, readers: null, uses: 0 };
        this.#uses.set(key, use);
      }
      use.uses++;
      // A command that repeats a key must not wait for itself.
      if (use.writer === pending) continue;
      if (!isWrite) {
        if (use.writer !== null) waitFor(pending, use.writer);
        use.readers ??= new Set();
        use.readers.add(pending);
        continue;
      }
      if (use.readers !== null && use.readers.size > 0) {
        for (const reader of use.readers) waitFor(pending, reader);
        use.readers.clear();
      } else if (use.writer !== null) waitFor(pending, use.writer);
      use.writer = pending;
    }
  }

  /** Unregisters a completed command. The caller unblocks `pending.dependents`. */
  leave(pending: PendingCommand): void {
    const { keys } = pending;
    if (keys === null) return;
    for (const key of keys) {
      const use = this.#uses.get(key);
      if (use === undefined) continue;
      if (--use.uses === 0) this.#uses.delete(key);
      else if (use.writer === pending) use.writer = null;
      else use.readers?.delete(pending);
    }
  }
}

function waitFor(pending: PendingCommand, earlier: PendingCommand): void {
  pending.blockers++;
  if (earlier.dependents === null) earlier.dependents = [pending];
  else earlier.dependents.push(pending);
}

/** Small enough that this many maximum-size replies fit in the output buffer. */
const INITIAL_WINDOW = 16;
/** Weight of the latest reply in the moving average of reply sizes. */
const SMOOTHING_FACTOR = 1 / 8;

/**
 * Limits a connection's in-flight commands. The window grows with each reply, like TCP slow start,
 * and large replies narrow it to bound the buffered output.
 */
export class InFlightWindow {
  readonly #limits: RespLimits;
  #window = INITIAL_WINDOW;
  #expectedReplyBytes = 0;

  constructor(limits: RespLimits) {
    this.#limits = limits;
  }

  /** Whether another command may start. */
  allows(inFlight: number): boolean {
    const { inFlight: limit, unsentBytes } = this.#limits;
    return (
      inFlight < Math.min(this.#window, limit) && inFlight * this.#expectedReplyBytes < unsentBytes
    );
  }

  onResult(bytes: number): void {
    if (this.#window < this.#limits.inFlight) this.#window++;
    const mean = this.#expectedReplyBytes + (bytes - this.#expectedReplyBytes) * SMOOTHING_FACTOR;
    this.#expectedReplyBytes = Math.max(bytes, mean);
  }
}
