/**
 * The cursors of FT.AGGREGATE. A cursor lives in the memory of the node that opened it, and holds no
 * view of any store. Its ID names that node, so that a client may read it through any other.
 */

import type { ReadMode } from '../../api/request.js';
import { fromByteKey, toByteKey } from '../../common/bytes.js';
import type { Clock, Timer } from '../../common/clock.js';
import { type ErrorCode, RkvError } from '../../common/errors.js';
import type { StepRunner, Steps } from '../../common/steps.js';
import type { MonoMs } from '../../common/time.js';
import { CommandError } from '../../kv/handler/errors.js';
import { Meter } from '../../kv/search/aggregate/meter.js';
import type { CursorOptions } from '../../kv/search/aggregate/plan.js';
import { chunkBytes, readRows, writeRows } from '../../kv/search/aggregate/row-codec.js';
import { type Row, rowBytes } from '../../kv/search/aggregate/values.js';
import { type MemoryBudget, UserQuota } from '../../memory/budget.js';
import type { NodeId } from '../../shard/ids.js';
import type { Messenger, RemoteCall } from '../peers/messenger.js';
import { isRestart, type ReadSettings, type Restart } from './index-reader.js';

const MAX_USER_CURSORS = 128;
const MAX_NODE_CURSORS = 4096;
/** Before `MemoryBudget.scaled`. */
const MAX_USER_BYTES = 128 * 1024 * 1024;
/** A reply ends at about this size, even if it has fewer rows than COUNT. */
const MAX_BATCH_BYTES = 4 * 1024 * 1024;
const IDS_PER_NODE = 2 ** 32;
/** A forwarded request ends this much earlier on the cursor's node, so that its error can arrive. */
const RESPONSE_MS = 500;

export interface CursorDeps {
  readonly clock: Clock;
  readonly messenger: Pick<Messenger, 'node' | 'define'>;
  readonly scheduler: StepRunner;
  readonly memory: MemoryBudget;
  /** Returns an integer from 0 to below `bound`. */
  readonly random: (bound: number) => number;
}

/** Only this user, naming one of these indexes, can find a cursor. */
export interface CursorRef {
  readonly id: number;
  readonly user: string;
  readonly indexIds: readonly number[];
}

/** Encoded rows from `toFields`. */
export interface Batch {
  readonly chunks: readonly Uint8Array[];
  readonly rows: number;
  readonly isLast: boolean;
}

/** Fetches a cursor's next rows. If it fails or restarts, the next call fetches the same rows. */
export type Fetch = (catalogRevision: number, settings: ReadSettings) => Promise<Batch | Restart>;

interface Cursor extends CursorRef {
  readonly options: CursorOptions;
  readonly chunks: Uint8Array[];
  /** The unread rows of `chunks[0]`. */
  reader: Iterator<Row> | null;
  rows: number;
  /** Null once the last rows have been fetched. */
  fetch: Fetch | null;
  /** What it holds of its user's quota. */
  bytes: number;
  /** Null while a request reads the cursor. */
  idleTimer: Timer | null;
}

interface ForwardedRead extends CursorRef {
  readonly count: number | null;
  readonly catalogRevision: number;
  readonly read: ReadMode;
  readonly timeoutMs: number;
}

type ForwardedResult =
  | { readonly result: Batch | Restart }
  | { readonly code: ErrorCode; readonly text: string; readonly isCommandError: boolean };

const nodeOf = (id: number): NodeId => Math.floor(id / IDS_PER_NODE) as NodeId;

const notFound = (id: number): CommandError =>
  new CommandError(`Cursor not found, id: ${id}`, 'NOT_FOUND');

/** It must not be retryable: another read could succeed, and skip the rows of this one. */
export const cursorLost = (reason: string): CommandError =>
  new CommandError(
    `ERR the cursor has lost rows, because ${reason}; run the aggregation again`,
    'NOT_FOUND',
  );

export class Cursors {
  readonly #deps: CursorDeps;
  readonly #quota: UserQuota;
  readonly #cursors = new Map<number, Cursor>();
  readonly #forwardRead: RemoteCall<ForwardedRead, ForwardedResult>;
  readonly #forwardDelete: RemoteCall<CursorRef, boolean>;

  constructor(deps: CursorDeps) {
    const { messenger, memory } = deps;
    this.#deps = deps;
    this.#quota = new UserQuota(memory, 'searches', MAX_USER_BYTES);
    this.#forwardRead = messenger.define('readCursor', 'binary', (request: ForwardedRead) =>
      this.#serve(request),
    );
    this.#forwardDelete = messenger.define('deleteCursor', 'binary', (ref: CursorRef) => {
      const cursor = this.#find(ref);
      if (cursor !== undefined) this.#close(cursor);
      return cursor !== undefined;
    });
  }

  /**
   * @param bytes - The memory that `fetch` keeps.
   * @throws {CommandError} If the user or the node has too many cursors, or no memory for this one.
   */
  open(
    owner: Omit<CursorRef, 'id'>,
    options: CursorOptions,
    fetch: Fetch,
    bytes: number,
  ): CursorRef {
    const { messenger, random } = this.#deps;
    const cursors = this.#cursors;
    const own = [...cursors.values()].filter(({ user }) => user === owner.user).length;
    if (own >= MAX_USER_CURSORS || cursors.size >= MAX_NODE_CURSORS) {
      const limit = own >= MAX_USER_CURSORS ? `${MAX_USER_CURSORS} per user` : MAX_NODE_CURSORS;
      throw new CommandError(
        `ERR Too many cursors: a node keeps ${limit}; read them to the end, or use FT.CURSOR DEL`,
        'LIMIT',
      );
    }
    // IDs are random, so that a node is unlikely to repeat one after a restart.
    let id: number;
    do id = messenger.node * IDS_PER_NODE + random(IDS_PER_NODE);
    while (cursors.has(id));
    const cursor: Cursor = {
      ...owner,
      id,
      options,
      fetch,
      chunks: [],
      reader: null,
      rows: 0,
      bytes: 0,
      idleTimer: null,
    };
    cursors.set(id, cursor);
    this.#hold(cursor, bytes);
    this.#startIdling(cursor);
    return { ...owner, id };
  }

  /**
   * Returns the next rows, and closes the cursor after the last. After an `RkvError` or a restart, the
   * cursor is where it was.
   *
   * @param count - Replaces the cursor's own COUNT.
   */
  async read(
    ref: CursorRef,
    count: number | null,
    catalogRevision: number,
    settings: ReadSettings,
  ): Promise<Batch | Restart> {
    const { messenger, clock } = this.#deps;
    const node = nodeOf(ref.id);
    if (node === 0) throw notFound(ref.id);
    if (node === messenger.node) return this.#readHere(ref, count, catalogRevision, settings);
    const timeoutMs = Math.ceil(settings.deadline - clock.monotonic());
    const request = { ...ref, count, catalogRevision, read: settings.read, timeoutMs };
    const response = await this.#forwardRead(node, request, timeoutMs + RESPONSE_MS);
    if (response === undefined) {
      void this.delete(ref);
      throw cursorLost(`node ${node}, which keeps it, has not answered`);
    }
    if ('result' in response) return response.result;
    const { code, text, isCommandError } = response;
    throw isCommandError
      ? new CommandError(text, code)
      : new RkvError(code, fromByteKey(text).toString());
  }

  /** Returns false if there is no such cursor, or its node does not answer. */
  async delete(ref: CursorRef): Promise<boolean> {
    const node = nodeOf(ref.id);
    return node !== 0 && (await this.#forwardDelete(node, ref)) === true;
  }

  async #serve(request: ForwardedRead): Promise<ForwardedResult> {
    const { count, catalogRevision, read, timeoutMs, user } = request;
    const deadline = (this.#deps.clock.monotonic() + timeoutMs) as MonoMs;
    const settings = { read, deadline, user: user === '' ? undefined : user };
    try {
      return { result: await this.#readHere(request, count, catalogRevision, settings) };
    } catch (error) {
      if (error instanceof CommandError) {
        const { code, text } = error.reply;
        return { code, text, isCommandError: true };
      }
      if (!(error instanceof RkvError)) throw error;
      return {
        code: error.code,
        text: toByteKey(Buffer.from(error.message)),
        isCommandError: false,
      };
    }
  }

  #find({ id, user, indexIds }: CursorRef): Cursor | undefined {
    const cursor = this.#cursors.get(id);
    return cursor?.user === user && indexIds.includes(cursor.indexIds[0]!) ? cursor : undefined;
  }

  async #readHere(
    ref: CursorRef,
    givenCount: number | null,
    catalogRevision: number,
    settings: ReadSettings,
  ): Promise<Batch | Restart> {
    const cursor = this.#find(ref);
    if (cursor === undefined) throw notFound(ref.id);
    if (cursor.idleTimer === null)
      throw new CommandError('ERR another request is reading this cursor', 'CONFLICT');
    cursor.idleTimer.cancel();
    cursor.idleTimer = null;
    const count = givenCount ?? cursor.options.count;
    const isOpen = (): boolean => this.#cursors.get(cursor.id) === cursor;
    try {
      while (
        cursor.fetch !== null &&
        cursor.rows < count &&
        chunkBytes(cursor.chunks) < MAX_BATCH_BYTES
      ) {
        const fetched = await cursor.fetch(catalogRevision, settings);
        if (!isOpen()) throw notFound(cursor.id);
        if (isRestart(fetched)) return fetched;
        this.#hold(cursor, chunkBytes(fetched.chunks));
        cursor.chunks.push(...fetched.chunks);
        cursor.rows += fetched.rows;
        if (fetched.isLast) cursor.fetch = null;
      }
      const heldBytes = chunkBytes(cursor.chunks);
      const batch = await this.#deps.scheduler.runSteps(takeBatch(cursor, count));
      if (!isOpen()) throw notFound(cursor.id);
      if (batch.isLast) this.#close(cursor);
      else this.#hold(cursor, chunkBytes(cursor.chunks) - heldBytes);
      return batch;
    } finally {
      if (isOpen()) this.#startIdling(cursor);
    }
  }

  #startIdling(cursor: Cursor): void {
    const close = (): void => this.#close(cursor);
    cursor.idleTimer = this.#deps.clock.after(cursor.options.maxIdleMs, close, { unref: true });
  }

  /** Frees memory if `bytes` is negative. Closes the cursor if there is none. */
  #hold(cursor: Cursor, bytes: number): void {
    if (bytes <= 0) this.#quota.release(cursor.user, -bytes);
    else if (!this.#quota.take(cursor.user, bytes)) {
      this.#close(cursor);
      throw new CommandError(
        `ERR the cursors of one user exceed the limit of ${this.#quota.describeLimit()}; read them to the end, or use FT.CURSOR DEL`,
        'LIMIT',
      );
    }
    cursor.bytes += bytes;
  }

  #close(cursor: Cursor): void {
    cursor.idleTimer?.cancel();
    this.#cursors.delete(cursor.id);
    this.#quota.release(cursor.user, cursor.bytes);
  }
}

/** As in Redis, a full batch is never the last, even if no row follows it. */
function* takeBatch(cursor: Cursor, count: number): Steps<Batch> {
  const before = cursor.rows;
  const chunks = yield* writeRows(
    takeRows(cursor, count),
    new Meter(() => undefined),
    () => undefined,
  );
  const rows = before - cursor.rows;
  // A large chunk that has been read would otherwise keep the cursor from fetching more.
  if (cursor.rows === 0) [cursor.chunks.length, cursor.reader] = [0, null];
  return { chunks, rows, isLast: rows < count && cursor.rows === 0 && cursor.fetch === null };
}

function* takeRows(cursor: Cursor, count: number): Generator<Row> {
  for (let rows = 0, bytes = 0; rows < count && cursor.rows > 0 && bytes < MAX_BATCH_BYTES;) {
    cursor.reader ??= readRows(cursor.chunks.slice(0, 1));
    const next = cursor.reader.next();
    if (next.done) {
      cursor.chunks.shift();
      cursor.reader = null;
    } else {
      cursor.rows--;
      rows++;
      bytes += rowBytes(next.value);
      yield next.value;
    }
  }
}
