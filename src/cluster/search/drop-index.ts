/** FT.DROPINDEX, with or without the deletion of the index's documents. */

import {
  bulk,
  isArrayReply,
  isErrorReply,
  OK,
  type Reply,
  unwrapReply,
  type WriteReply,
} from '../../api/reply.js';
import { LINEARIZABLE } from '../../api/request.js';
import { fromByteKey } from '../../common/bytes.js';
import { formatInteger } from '../../common/decimal.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/time.js';
import { DROP_INDEX } from '../../kv/commands/search.js';
import {
  type CommandRequest,
  commandRequest,
  groupRequest,
  MAX_GROUPED_BYTES,
  MAX_GROUPED_REQUESTS,
  type Request,
} from '../../kv/request.js';
import type { CatalogEntry } from '../../kv/search/catalog-entry.js';
import { BUCKETS } from '../../shard/slot.js';
import type { IndexDefinition } from '../../storage/store/index/types.js';
import { executeAsync, type Routed, type RoutedResponse, type Router } from '../router/types.js';
import { isListed } from './catalog-cache.js';
import { type IndexReader, type IndexReaderDeps, isRestart } from './index-reader.js';

interface DropDeps extends Pick<IndexReaderDeps, 'routing' | 'catalog'> {
  readonly router: Router;
  readonly reader: IndexReader;
}

/** How many keys one shard lists at a time. */
const PAGE_KEYS = 1024;
/** No index has this ID. */
const NO_INDEX = -1;
const DROPPED_MEANWHILE = new RkvError(
  'CONFLICT',
  'another request has dropped the index meanwhile, so its documents were not deleted',
);
const CHECK = bulk('CHECK');
const IF_REVISION = bulk('IFREV');

const dropRequest = (name: Uint8Array, id: number, ...options: Uint8Array[]): CommandRequest =>
  commandRequest({ name: DROP_INDEX, database: 0, args: [name, formatInteger(id), ...options] });

/**
 * Drops the index that the client was authorized for, and never a later one of the same name.
 *
 * The first step is always logged under the client's request ID, even if there is no such index, so that
 * a retry learns which index the first try has found. Otherwise:
 *
 * 1. A client drops `orders` with DD, and the reply is lost.
 * 2. Another client creates `orders` again, and loads new documents.
 * 3. The first client's automatic retry deletes them.
 *
 * @param entry - The index with that name or alias in a catalog that was read during this request, if any.
 */
export async function dropIndex(
  deps: DropDeps,
  routed: Routed,
  name: Uint8Array,
  entry: CatalogEntry | undefined,
  deletesDocuments: boolean,
): Promise<RoutedResponse> {
  const ownName = entry ? fromByteKey(entry.definition.name) : name;
  const work = dropRequest(
    ownName,
    entry?.originId ?? NO_INDEX,
    ...(deletesDocuments ? [CHECK] : []),
  );
  const found = await executeAsync(deps.router, { ...routed, work });
  if (found instanceof RkvError || isErrorReply(found)) return found;
  if (deletesDocuments && entry?.originId === found)
    await new DocumentDeletion(deps, routed, entry).run();
  return OK;
}

/**
 * Deletes an index's documents one page at a time, and then the index. If the node fails in between,
 * the client can repeat the command. Only one small group of deletions is in flight, so other clients'
 * writes interleave with them.
 */
class DocumentDeletion {
  readonly #deps: DropDeps;
  readonly #entry: CatalogEntry;
  /** The definition that lists the documents. FT.ALTER can replace it. */
  #index: IndexDefinition;
  readonly #timeoutMs: number;
  /** The client's request, with a deadline that counts from the last progress. */
  #routed: Routed;
  #deletedCount = 0;

  constructor(deps: DropDeps, routed: Routed, entry: CatalogEntry) {
    this.#deps = deps;
    this.#entry = entry;
    this.#index = entry.serving ?? entry.definition;
    this.#timeoutMs = routed.deadline - deps.routing.clock.monotonic();
    this.#routed = { ...routed, requestId: null, read: LINEARIZABLE };
  }

  /**
   * @throws {RkvError} `CONFLICT` if another request drops the index, which alone can list the documents.
   *   `OUTCOME_UNKNOWN` for that and any other failure after the first deletion.
   */
  async run(): Promise<void> {
    const { definition, originId } = this.#entry;
    try {
      let bucket = 0;
      while (bucket < BUCKETS) bucket = await this.#deletePage(bucket);
      const reply = await this.#write(dropRequest(fromByteKey(definition.name), originId));
      // Another client may have dropped the index meanwhile.
      if (!isErrorReply(reply) || reply.code !== 'NOT_FOUND') unwrapReply(reply);
    } catch (thrown) {
      if (this.#deletedCount === 0) throw thrown;
      const cause = toRkvError(thrown);
      const message =
        thrown === DROPPED_MEANWHILE
          ? `${this.#deletedCount} documents were deleted before another request dropped the index, and others may remain`
          : `${this.#deletedCount} documents were deleted, and repeating the command deletes the rest: ${cause.message}`;
      throw new RkvError('OUTCOME_UNKNOWN', message, { cause });
    }
  }

  /** Returns the bucket to continue with. */
  async #deletePage(first: number): Promise<number> {
    const { routing, catalog, reader } = this.#deps;
    const index = this.#index;
    const last = (routing.firstBuckets().find((start) => start > first) ?? BUCKETS) - 1;
    const { user } = this.#routed;
    const catalogRevision = catalog.latest.revision;
    const page = await reader.read(
      {
        kind: 'index-keys',
        index,
        catalogRevision,
        user,
        buckets: { first, last },
        limit: PAGE_KEYS,
      },
      this.#routed,
    );
    // A replica learns of a drop late, and may meanwhile list the documents of the index's successor.
    const version = await catalog.fetch(this.#routed);
    const entry = version.entries.find(({ originId }) => originId === this.#entry.originId);
    if (entry === undefined) throw DROPPED_MEANWHILE;
    this.#index = entry.serving ?? entry.definition;
    if (isRestart(page) || !isListed(version, index)) {
      await reader.pause(this.#routed);
      return first;
    }
    const deletedBefore = this.#deletedCount;
    await this.#deleteAll(
      page.keys.map(({ key, revision }) => {
        const args = [fromByteKey(key), IF_REVISION, formatInteger(revision)];
        return commandRequest({ name: 'rkv.del', database: 0, args });
      }),
    );
    const next = page.nextBucket ?? last + 1;
    // Every listed key may have been written again since.
    if (next === first && this.#deletedCount === deletedBefore) await reader.pause(this.#routed);
    else this.#extendDeadline();
    if (next < BUCKETS && page.keys.length > 0) this.#routed.onLong?.();
    return next;
  }

  async #deleteAll(deletions: CommandRequest[]): Promise<void> {
    while (deletions.length > 0) {
      const group = leadingGroup(deletions);
      const reply = await this.#write(groupRequest(group));
      // A group can end early. Its remaining members have not run.
      const replies = isArrayReply(reply) ? reply : [reply];
      const deletedBefore = this.#deletedCount;
      for (const own of replies) this.#deletedCount += unwrapReply<WriteReply>(own)[0];
      if (this.#deletedCount > deletedBefore) this.#extendDeadline();
      deletions.splice(0, replies.length);
    }
  }

  async #write(work: Request): Promise<Reply> {
    const routed = { ...this.#routed, work };
    // The router gives every request a first try, however late it is.
    if (this.#deps.routing.clock.monotonic() >= routed.deadline)
      throw new RkvError('TIMEOUT', 'the request did not finish before its deadline');
    const response = await executeAsync(this.#deps.router, routed);
    if (response instanceof RkvError) throw response;
    return response;
  }

  /**
   * Restarts the timeout after progress, unless the client has disconnected. The same user's later
   * writes wait for an abandoned request, so that must end soon.
   */
  #extendDeadline(): void {
    if (this.#routed.requester?.hasLeft) return;
    const deadline = (this.#deps.routing.clock.monotonic() + this.#timeoutMs) as MonoMs;
    this.#routed = { ...this.#routed, deadline };
  }
}

/** Returns as many of the first requests as fit in a group, and at least one. */
function leadingGroup(requests: readonly CommandRequest[]): CommandRequest[] {
  let bytes = 0;
  return requests.slice(0, MAX_GROUPED_REQUESTS).filter((request, i) => {
    bytes += request.bytes;
    return i === 0 || bytes <= MAX_GROUPED_BYTES;
  });
}
