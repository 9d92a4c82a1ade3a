/**
 * One connection's commands whose replies have not been written, in request order. Commands complete in
 * any order, and a result is buffered until the replies before it have been written.
 */

import { isArrayReply, type Reply } from '../../api/reply.js';
import { RkvError } from '../../common/errors.js';
import type { Steps } from '../../common/steps.js';
import { isPermissionError } from '../../server/auth/caller.js';
import { ReplyWriter } from '../codec/reply-writer.js';
import { PendingCommand } from '../pipeline/lane.js';
import type { RespContext } from '../registry.js';
import {
  isLargeResult,
  reportHandlerError,
  resultBytes,
  writeExecResult,
  writeExecResultInSteps,
  writeResult,
  writeResultInSteps,
} from '../results.js';
import type { Client, ClientControl } from './client.js';
import { ReplySpool } from './spool.js';

export class ReplyQueue {
  /** The number of queued commands. */
  inFlight = 0;
  inFlightBytes = 0;
  inFlightArguments = 0;
  /** Size of the results queued behind an unfinished command. */
  bufferedBytes = 0;
  readonly #context: RespContext;
  readonly #client: Client;
  readonly #connection: ClientControl;
  readonly #out: ReplyWriter;
  readonly #onLargeReplyWritten: () => void;
  #head: PendingCommand | null = null;
  #tail: PendingCommand | null = null;
  #isEncoding = false;
  /** The open spools, or null if there are none. */
  #spools: Set<ReplySpool> | null = null;
  #closed = false;

  /** @param onLargeReplyWritten - Only large replies are written after `complete` has returned. */
  constructor(
    context: RespContext,
    client: Client,
    out: ReplyWriter,
    onLargeReplyWritten: () => void,
  ) {
    this.#context = context;
    this.#client = client;
    this.#connection = client.control;
    this.#out = out;
    this.#onLargeReplyWritten = onLargeReplyWritten;
  }

  /** The command whose reply is due next. */
  get head(): PendingCommand | null {
    return this.#head;
  }

  /** Whether the head's large reply is being encoded, so that its size is not known yet. */
  get isEncoding(): boolean {
    return this.#isEncoding;
  }

  get hasSpools(): boolean {
    return this.#spools !== null && this.#spools.size > 0;
  }

  /** Lists the commands that have no result yet. */
  *unfinished(): Generator<PendingCommand> {
    for (let pending = this.#head; pending !== null; pending = pending.next)
      if (!pending.completed) yield pending;
  }

  push(pending: PendingCommand): void {
    if (this.#tail === null) this.#head = pending;
    else this.#tail.next = pending;
    this.#tail = pending;
    this.inFlight++;
    this.inFlightBytes += pending.size;
    this.inFlightArguments += pending.argumentCount;
  }

  /** Writes or queues a reply that is known at once, such as an error. */
  pushReply(write: (out: ReplyWriter) => void): void {
    if (this.#head === null) {
      write(this.#out);
      return;
    }
    const writer = new ReplyWriter(this.#out.protocol);
    write(writer);
    const pending = PendingCommand.fromEncodedReply(writer.take());
    this.bufferedBytes += pending.resultBytes;
    this.push(pending);
  }

  /** Call once a queued command has its result or encoded reply. */
  complete(pending: PendingCommand): void {
    pending.completed = true;
    if (pending === this.#head) this.#writeReplies();
    else {
      if (pending.result !== undefined) pending.resultBytes = resultBytes(pending.result);
      this.bufferedBytes += pending.resultBytes;
    }
  }

  /** Discards the queued commands. */
  close(): void {
    this.#closed = true;
    this.#closeSpools();
    this.#head = null;
    this.#tail = null;
  }

  /** Writes replies in order, up to the first unfinished command or large reply. */
  #writeReplies(): void {
    const first = this.#head;
    let head = first;
    while (head?.completed) {
      // The first result was never buffered: it is written as soon as it arrives.
      if (head !== first) this.bufferedBytes -= head.resultBytes;
      if (head.result instanceof ReplySpool) {
        void this.#writeSpool(head, head.result);
        return;
      }
      if (head.result !== undefined && !head.silent && isLargeResult(head.result)) {
        void this.#writeLargeReply(head, head.result);
        return;
      }
      this.inFlight--;
      this.inFlightBytes -= head.size;
      this.inFlightArguments -= head.argumentCount;
      const { next } = head;
      this.#write(head);
      head.isReplied = true;
      if (head.tracked !== null) this.#context.tracking.onReplied(head.tracked);
      this.#head = next;
      head = next;
    }
    if (head !== null) return;
    this.#tail = null;
    this.#closeSpools();
  }

  /** Opens a spool for a streamed reply. It is closed at the latest when the queue becomes empty. */
  readonly openSpool = (): ReplySpool => {
    const spool = new ReplySpool(this.#context.spools, this.#connection.slot, this.#out.protocol);
    this.#spools = (this.#spools ?? new Set<ReplySpool>()).add(spool);
    if (this.#closed) this.#closeSpools();
    return spool;
  };

  #closeSpools(): void {
    if (this.#spools !== null) for (const spool of this.#spools) spool.close();
    this.#spools = null;
  }

  async #writeSpool(pending: PendingCommand, spool: ReplySpool): Promise<void> {
    this.#isEncoding = true;
    pending.result = undefined;
    await (pending.silent || this.#connection.stream(spool.read()));
    spool.close();
    this.#spools?.delete(spool);
    if (this.#closed) return;
    this.#isEncoding = false;
    this.#writeReplies();
    this.#onLargeReplyWritten();
  }

  /** Uses a separate writer, because messages may be pushed to the client in the meantime. */
  async #writeLargeReply(pending: PendingCommand, reply: Reply): Promise<void> {
    const context = this.#context;
    const { entry, queued } = pending;
    const out = new ReplyWriter(this.#out.protocol);
    const steps: Steps =
      queued !== null && isArrayReply(reply)
        ? writeExecResultInSteps(context, queued, reply, out)
        : writeResultInSteps(context, entry, reply, out);
    this.#isEncoding = true;
    pending.result = undefined;
    try {
      while (await context.scheduler.runTimed(() => !this.#closed && !steps.next().done));
    } catch (thrown) {
      reportHandlerError(context, entry, thrown);
      this.#connection.destroy();
      return;
    }
    if (this.#closed) return;
    this.#isEncoding = false;
    this.#connection.exemptFromOutputLimit(out.pendingBytes);
    this.#out.append(out);
    this.#writeReplies();
    this.#onLargeReplyWritten();
  }

  #write(pending: PendingCommand): void {
    const { result, bytes, silent, entry, queued } = pending;
    if (bytes !== null) {
      for (const chunk of bytes) this.#out.raw(chunk);
      return;
    }
    if (result === undefined) return;
    // The router denies a command whose keys follow from an index's definition.
    if (result instanceof RkvError && isPermissionError(result) && entry.spec.group === 'search')
      this.#context.aclLog.add(this.#client, result.user, result.denial);
    const out = silent ? null : this.#out;
    if (queued === null || !Array.isArray(result)) writeResult(this.#context, entry, result, out);
    else writeExecResult(this.#context, queued, result as Reply[], out);
  }
}
