/**
 * Runs blocking commands, such as BLPOP, by alternating two steps. An attempt is an ordinary request,
 * which never waits for data and is deduplicated like any write. If it finds nothing, a `Kv/Wait`
 * call reports when to try again. Only the attempts change data, so only the waits are interrupted.
 */

import { isErrorReply, NULL_ARRAY, type Reply, type TaggedReply } from '../api/reply.js';
import type { Command } from '../api/request.js';
import { linkSignals } from '../common/abort.js';
import { toByteKey } from '../common/bytes.js';
import { sleepUntilAborted, type Timer } from '../common/clock.js';
import { RkvError, toRkvError } from '../common/errors.js';
import { decodeWaitReply, encodeWaitRequest, WAIT_PATH } from '../rpc/codec/client/wait.js';
import type { Dispatcher } from './dispatcher.js';
import { resumeDelayMs, ServerStreams } from './server-streams.js';

/** The commands with the `blocking` flag. The client has no command table; a test compares the two. */
export const BLOCKING_COMMAND_NAMES: ReadonlySet<string> = new Set([
  ...['blpop', 'brpop', 'blmpop', 'blmove', 'brpoplpush'],
  ...['bzpopmin', 'bzpopmax', 'bzmpop'],
  ...['xread', 'xreadgroup'],
]);

/** Sends a command once. `isRepeat` attempts must read the latest data, as the wait does. */
type Attempt = (command: Command, isRepeat: boolean) => Promise<Reply>;

const wouldBlock = (reply: Reply): boolean => isErrorReply(reply) && reply.code === 'WOULD_BLOCK';

const isEmpty = (reply: Reply): boolean =>
  reply === null || (reply as TaggedReply).kind === 'null-array' || wouldBlock(reply);

/** Whether a valid blocking command has a timeout, which a stream read has only with BLOCK. */
function hasTimeout({ name, args }: Command): boolean {
  if (!name.startsWith('xread')) return true;
  for (let i = 0; i < args.length; i++) {
    const option = toByteKey(args[i] as Uint8Array).toUpperCase();
    if (option === 'BLOCK' || option === 'STREAMS') return option === 'BLOCK';
    if (option === 'GROUP') i += 2;
  }
  return false;
}

export class BlockingClient {
  readonly #dispatcher: Dispatcher;
  readonly #streams: ServerStreams;

  constructor(dispatcher: Dispatcher, closed: AbortSignal) {
    this.#dispatcher = dispatcher;
    // A worker waits again after every job, and should not need a new connection each time.
    this.#streams = new ServerStreams(dispatcher, { keepIdleUntil: closed });
  }

  /**
   * Returns the command's reply, or a null array after the timeout in its arguments.
   *
   * @param signal - Ends the wait. An attempt in flight is awaited, and its data is returned.
   * @throws {RkvError} `CANCELLED` after `signal` has aborted, or the error of an attempt.
   */
  async run(original: Command, attempt: Attempt, signal: AbortSignal): Promise<Reply> {
    const { clock } = this.#dispatcher;
    const startedAt = clock.monotonic();
    const first = await attempt(original, false);
    // A node below cluster version 15 replies nil instead of WOULD_BLOCK.
    if (!wouldBlock(first) && !(isEmpty(first) && hasTimeout(original))) return first;

    let command = original;
    /** Set by the first plan. Until then, failures are retried only for the client's timeout. */
    let hasStarted = false;
    const startDeadline = clock.monotonic() + this.#dispatcher.timeoutMs;
    let timeout: Timer | undefined;
    const stop = linkSignals(signal);
    const tried = new Set<string>();
    let failures = 0;
    try {
      while (!stop.signal.aborted) {
        try {
          const request = encodeWaitRequest(command);
          const replies = this.#streams.open(WAIT_PATH, request, tried, failures, stop.signal);
          for await (const bytes of replies) {
            const message = decodeWaitReply(bytes);
            if (message.kind === 'plan') {
              if (hasStarted) continue;
              hasStarted = true;
              command = { ...command, args: message.args };
              const remainingMs = Math.max(0, startedAt + message.timeoutMs - clock.monotonic());
              if (message.timeoutMs > 0) timeout = clock.after(remainingMs, () => stop.abort());
              continue;
            }
            failures = 0;
            if (message.kind === 'heartbeat' || stop.signal.aborted) continue;
            // The call stays open meanwhile, so that the element is not offered to the next waiter.
            const reply = await attempt(command, true);
            if (!isEmpty(reply)) return reply;
            tried.clear();
            break;
          }
        } catch (thrown) {
          const error = toRkvError(thrown);
          if (!error.retryable || error.code === 'FULL') throw error;
          if (!hasStarted && clock.monotonic() >= startDeadline) throw error;
          await sleepUntilAborted(clock, resumeDelayMs(failures++), stop.signal);
        }
      }
    } finally {
      timeout?.cancel();
      stop.abort();
    }
    if (signal.aborted)
      throw new RkvError('CANCELLED', 'the call was aborted', { cause: signal.reason });
    // The wait may have been on a node that was cut off, and nil must mean that the keys were empty.
    const last = await attempt(command, true);
    return isEmpty(last) ? NULL_ARRAY : last;
  }
}
