/** Tells the write fence what a connection will still write after its client has finished sending. */

import { RkvError } from '../api/errors.js';
import { DEFAULT_USER } from '../api/users.js';
import type { Backlog } from '../cluster/router/types.js';
import type { Request } from '../kv/request.js';
import { parseRequest } from '../server/validator.js';
import type { Client, QueuedCommand } from './client.js';
import type { RequestParser } from './codec/request-parser.js';
import type { PendingCommand } from './lane.js';
import { type RespContext, resolveCommand } from './registry.js';
import type { ReplyQueue } from './reply-queue.js';

/** Looking ahead is not time-sliced. It ends after about 8,000 commands, and the other keys are unknown. */
const MAX_LOOKAHEAD_WORK = 32 * 1024;
const MAX_LOOKAHEAD_BYTES = 8 * 1024 * 1024;

interface BacklogOwner {
  readonly client: Client;
  /** Whether a large request has left the parser, but not reached the pipeline yet. */
  readonly isPreparingRequest: boolean;
  /** Closes the socket if replies are waiting for the client. The remaining writes then run. */
  stopWaitingForReader(): void;
}

const mayWrite = ({ entry }: PendingCommand): boolean => entry.writes || entry.fullName === 'exec';

export class ConnectionBacklog implements Backlog {
  readonly #context: RespContext;
  readonly #connection: BacklogOwner;
  readonly #parser: RequestParser;
  readonly #replies: ReplyQueue;

  constructor(
    context: RespContext,
    connection: BacklogOwner,
    parser: RequestParser,
    replies: ReplyQueue,
  ) {
    this.#context = context;
    this.#connection = connection;
    this.#parser = parser;
    this.#replies = replies;
  }

  get user(): string | undefined {
    const { user } = this.#connection.client.caller;
    return user === DEFAULT_USER ? undefined : user;
  }

  get isFinished(): boolean {
    return !this.#mayHave(mayWrite);
  }

  get isRouted(): boolean {
    return !this.#mayHave((pending) => mayWrite(pending) && !pending.isRouted);
  }

  #mayHave(matches: (pending: PendingCommand) => boolean): boolean {
    if (this.#parser.hasInput || this.#connection.isPreparingRequest) return true;
    for (const pending of this.#replies.unfinished()) if (matches(pending)) return true;
    return false;
  }

  *requests(): Generator<Request | null> {
    const { client, isPreparingRequest } = this.#connection;
    if (!client.caller.isAuthenticated) return;
    const blocks = new Set<readonly QueuedCommand[]>([client.transaction?.queued ?? []]);
    for (const { request, queued } of this.#replies.unfinished()) {
      if (request !== null) yield request;
      else if (queued !== null) blocks.add(queued);
    }
    for (const queued of blocks) {
      if (queued.length > MAX_LOOKAHEAD_WORK) yield null;
      else
        for (const { command } of queued)
          if (command !== null && typeof command !== 'string') yield command;
    }
    if (isPreparingRequest) yield null;
    if (this.#parser.hasInput) yield* this.#unparsedWrites();
  }

  *#unparsedWrites(): Generator<Request | null> {
    if (this.#parser.unreadBytes > MAX_LOOKAHEAD_BYTES) return yield null;
    const { caller, database } = this.#connection.client;
    const parser = this.#parser.fork();
    while (parser.next(MAX_LOOKAHEAD_WORK) && parser.work < MAX_LOOKAHEAD_WORK) {
      const entry = resolveCommand(this.#context.registry, parser.command);
      if (typeof entry === 'string' || !entry.writes) continue;
      const args = parser.command.args(entry.nameTokens);
      const request = parseRequest({ name: entry.fullName, database, args });
      // A client must not hold up writes to keys that it has no access to.
      if (!(request instanceof RkvError) && caller.checkRequest(request) === null) yield request;
    }
    if (parser.work >= MAX_LOOKAHEAD_WORK) yield null;
  }

  onOverdue(): void {
    this.#connection.stopWaitingForReader();
  }
}
