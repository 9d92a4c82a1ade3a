/** Tells the write fence what a connection will still write after its client has finished sending. */

import { DEFAULT_USER } from '../../api/users.js';
import type { Backlog } from '../../cluster/router/types.js';
import { RkvError } from '../../common/errors.js';
import type { Request } from '../../kv/request.js';
import { parseRequest } from '../../server/validator.js';
import type { RequestParser } from '../codec/request-parser.js';
import type { PendingCommand } from '../pipeline/lane.js';
import { type RegisteredCommand, type RespContext, resolveCommand } from '../registry.js';
import type { Client, QueuedCommand } from './client.js';
import type { ReplyQueue } from './reply-queue.js';

/** Looking ahead is not time-sliced. It ends after about 8,000 commands, and the rest claims nothing. */
const MAX_LOOKAHEAD_WORK = 32 * 1024;
const MAX_LOOKAHEAD_BYTES = 8 * 1024 * 1024;

interface BacklogOwner {
  readonly client: Client;
  /** Whether a large request has left the parser, but not reached the pipeline yet. */
  readonly isPreparingRequest: boolean;
  /** Closes the socket if replies are waiting for the client. The remaining writes then run. */
  stopWaitingForReader(): void;
}

const mayWrite = (entry: RegisteredCommand): boolean => entry.writes || entry.fullName === 'exec';

function* queuedRequests(block: readonly QueuedCommand[]): Generator<Request> {
  for (const { command } of block.slice(0, MAX_LOOKAHEAD_WORK))
    if (command !== null && typeof command !== 'string') yield command;
}

export class ConnectionBacklog implements Backlog {
  readonly #context: RespContext;
  readonly #connection: BacklogOwner;
  readonly #parser: RequestParser;
  readonly #replies: ReplyQueue;
  /** The size of the input behind the last listed write. */
  #unlistedBytes = 0;
  /** The writes that were unfinished when the last listed one reached the pipeline. Null until then. */
  #lastWrites: PendingCommand[] | null = null;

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

  /** Whether the listed writes have finished. Reads and unlisted writes may still follow. */
  get isFinished(): boolean {
    return this.#allListedWrites(({ completed }) => completed);
  }

  get isRouted(): boolean {
    return this.#allListedWrites(({ completed, isRouted }) => completed || isRouted);
  }

  #allListedWrites(matches: (pending: PendingCommand) => boolean): boolean {
    if (this.#lastWrites === null) {
      const { unreadBytes } = this.#parser;
      const isPreparingLast =
        unreadBytes === this.#unlistedBytes && this.#connection.isPreparingRequest;
      if (unreadBytes > this.#unlistedBytes || isPreparingLast) return false;
      this.#lastWrites = [...this.#replies.unfinished()].filter(({ entry }) => mayWrite(entry));
    }
    return this.#lastWrites.every(matches);
  }

  *listWrites(): Generator<Request | null> {
    const { client, isPreparingRequest } = this.#connection;
    // The connection has the writes listed again after a login.
    if (!client.caller.isAuthenticated) return;
    this.#unlistedBytes = Infinity;
    this.#lastWrites = null;
    for (const { request, queued } of this.#replies.unfinished()) {
      if (request !== null) yield request;
      else yield* queuedRequests(queued ?? []);
    }
    yield* queuedRequests(client.transaction?.queued ?? []);
    if (isPreparingRequest) yield* this.#examine(this.#parser);
    if (!this.#parser.hasInput || this.#parser.unreadBytes > MAX_LOOKAHEAD_BYTES) return;
    const lookahead = this.#parser.fork();
    while (lookahead.next(MAX_LOOKAHEAD_WORK)) yield* this.#examine(lookahead);
  }

  /** Lists the parser's current command if it is a write. */
  *#examine({ command, unreadBytes }: RequestParser): Generator<Request | null> {
    const entry = resolveCommand(this.#context.registry, command);
    if (typeof entry === 'string' || !mayWrite(entry)) return;
    this.#unlistedBytes = unreadBytes;
    if (!entry.writes) return;
    // A command with a single key names it first, so its other arguments can be cut off.
    if (command.argc > MAX_LOOKAHEAD_WORK && entry.singleKeyIndex < 0) return yield null;
    const { caller, database } = this.#connection.client;
    const args = command.args(entry.nameTokens, MAX_LOOKAHEAD_WORK);
    const request = parseRequest({ name: entry.fullName, database, args });
    // A client must not hold up writes to keys that it has no access to.
    if (!(request instanceof RkvError) && caller.checkRequest(request) === null) yield request;
  }

  onOverdue(): void {
    this.#connection.stopWaitingForReader();
  }
}
