/**
 * Divides a long command's locks and writes into chunks. A chunk belongs to one bucket, and is
 * small enough to replicate in one log entry and to apply without stalling the event loop.
 *
 * @see docs/internals/long-commands.md
 */

import { MAX_VALUE_BYTES } from '../../../api/limits.js';
import { assert, must } from '../../../common/assert.js';
import { NameMap, NameSet } from '../../../common/map-key.js';
import { encodeWrites, FULL_CHUNK_WEIGHT, type KeyId, toKeyId } from '../../../kv/entry/intent.js';
import type { Mutation } from '../../../kv/entry/mutation.js';
import type { NewChunk } from '../../../kv/operation.js';
import type { Revision } from '../../../shard/ids.js';
import { countCells } from '../../../storage/tree/cells.js';
import type { Page } from '../../../storage/tree/page.js';
import { appendEdit, insertedBytes, Tree, type TreeEdit } from '../../../storage/tree/tree.js';

type TreeMutation = Extract<Mutation, { kind: 'tree' }>;

// A chunk's cost estimates the work of applying it. The unit is one edit next to the previous edit.
const LOCK_COST = 1;
const WRITE_COST = 3;
/** An edit in another leaf reads and writes a page. */
const SCATTERED_EDIT_COST = 8;
const MAX_NEIGHBOR_DISTANCE = 8;
const BYTES_PER_COST = 128;
/**
 * The size at which even a string's edits are divided, counting `BYTES_PER_COST` for each edit. Writing
 * a string of `MAX_VALUE_BYTES` stays below it. A script that overwrites the same string many times can
 * exceed it, and its edits might otherwise not fit in one log entry.
 */
const MAX_STRING_CHUNK_BYTES = 1.25 * MAX_VALUE_BYTES;

/** Collects one bucket's next chunk. */
class ChunkBuilder {
  readonly #bucket: number;
  readonly #revision: Revision;
  readonly #maxCost: number;
  #keys: KeyId[] = [];
  #mutations: Mutation[] = [];
  cost = 0;

  constructor(bucket: number, revision: Revision, maxCost: number) {
    this.#bucket = bucket;
    this.#revision = revision;
    this.#maxCost = maxCost;
  }

  get isFull(): boolean {
    return this.cost >= this.#maxCost;
  }

  add(key: KeyId, mutation?: Mutation): void {
    this.#keys.push(key);
    this.cost += LOCK_COST + (2 * key.length) / BYTES_PER_COST;
    if (mutation === undefined) return;
    this.#mutations.push(mutation);
    const bytes = mutation.kind === 'string' ? mutation.value.length : 0;
    this.cost += WRITE_COST + bytes / BYTES_PER_COST;
  }

  /** Yields the chunk unless it is empty, and starts another. */
  *take(): Generator<NewChunk> {
    if (this.#keys.length === 0) return;
    const revision = this.#revision;
    yield {
      bucket: this.#bucket,
      weight: Math.ceil((FULL_CHUNK_WEIGHT * this.cost) / this.#maxCost),
      keys: this.#keys,
      writes: encodeWrites(this.#mutations.map((mutation) => ({ revision, mutation }))),
    };
    [this.#keys, this.#mutations, this.cost] = [[], [], 0];
  }
}

/**
 * Divides the locks and writes of a long command into chunks.
 *
 * @param keys - All keys to lock, including those of the mutations.
 * @param chunkEdits - The cost of a full chunk.
 */
export function* toChunks(
  keys: readonly { readonly id: KeyId; readonly bucket: number }[],
  mutations: readonly Mutation[],
  revision: Revision,
  chunkEdits: number,
): Generator<NewChunk> {
  const byKey = new NameMap<Mutation>();
  /** The destination of each renamed collection, by its source key. */
  const targets = new NameMap<KeyId>();
  for (const mutation of mutations) {
    const id = toKeyId(mutation.ref);
    byKey.set(id, mutation);
    if (mutation.kind === 'tree' && mutation.base !== null && toKeyId(mutation.base) !== id)
      targets.set(toKeyId(mutation.base), id);
  }
  const byBucket: { id: KeyId; mutation: Mutation | undefined }[][] = [];
  let lockedWrites = 0;
  for (const { id, bucket } of keys) {
    const mutation = byKey.get(id);
    if (mutation !== undefined) lockedWrites++;
    byBucket[bucket] ??= [];
    byBucket[bucket].push({ id, mutation });
  }
  // The chunks are built from the keys, so any other write would be left out.
  assert(lockedWrites === mutations.length, 'each write must have a locked key of its own');
  const done = new NameSet();
  for (const [bucket, locked] of byBucket.entries()) {
    const builder = new ChunkBuilder(bucket, revision, chunkEdits);
    for (const { id, mutation } of locked ?? []) {
      if (done.size > 0 && done.has(id)) continue;
      const related = renameChain(id, byKey, targets);
      if (related.length > 1) {
        for (const each of related) done.add(each);
        const renames = related.map((each) => byKey.get(each) as Mutation);
        yield* addRenames(builder, renames);
      } else if (mutation?.kind === 'tree') yield* addTree(builder, id, mutation);
      else builder.add(id, mutation);
      if (builder.isFull) yield* builder.take();
    }
    yield* builder.take();
  }
}

/** The keys that are linked to this one by renames, including itself. They form a path or a cycle. */
function renameChain(id: KeyId, byKey: NameMap<Mutation>, targets: NameMap<KeyId>): KeyId[] {
  if (targets.size === 0) return [id];
  const chain = new NameSet([id]);
  for (const key of chain) {
    const mutation = byKey.get(key);
    if (mutation?.kind === 'tree' && mutation.base !== null) chain.add(toKeyId(mutation.base));
    chain.add(targets.get(key) ?? key);
  }
  return [...chain];
}

/**
 * Adds a chain of renames, such as a swap of two keys. They share one chunk, because all writes of a
 * chunk see the state before it: in separate chunks, one rename could overwrite the source of the
 * next. Edits to the renamed collections follow in later chunks.
 */
function* addRenames(builder: ChunkBuilder, mutations: readonly Mutation[]): Generator<NewChunk> {
  const rest: TreeMutation[] = [];
  for (const mutation of mutations) {
    const { ref } = mutation;
    if (mutation.kind === 'tree' && mutation.edits.length > 0) {
      builder.add(toKeyId(ref), partial(mutation, []));
      rest.push({ ...mutation, base: ref });
    } else builder.add(toKeyId(ref), mutation);
  }
  if (rest.length > 0) yield* builder.take();
  for (const mutation of rest) {
    yield* addTree(builder, toKeyId(mutation.ref), mutation);
    if (builder.isFull) yield* builder.take();
  }
}

/** Adds a key's lock and write, and yields each chunk that its edits fill. */
function* addTree(builder: ChunkBuilder, id: KeyId, mutation: TreeMutation): Generator<NewChunk> {
  // A string of up to `MAX_VALUE_BYTES` stays in one chunk if possible. A scan that has already
  // checked for locks could otherwise return it half written.
  const isDivisible = (mutation.stringLength ?? Infinity) > MAX_VALUE_BYTES;
  let remaining = mutation;
  let edits: TreeEdit[] = [];
  let lastIndex = 0;
  let bytes = builder.cost * BYTES_PER_COST;
  for (const edit of shortestEdits(mutation)) {
    const isFull = isDivisible ? builder.isFull : bytes > MAX_STRING_CHUNK_BYTES;
    if (isFull && edits.length > 0) {
      builder.add(id, partial(remaining, edits));
      yield* builder.take();
      remaining = { ...mutation, base: mutation.ref };
      edits = [];
      bytes = 0;
    }
    const { index, cells } = edit;
    const isNeighbor = cells === undefined && Math.abs(index - lastIndex) <= MAX_NEIGHBOR_DISTANCE;
    builder.cost += (isNeighbor ? 1 : SCATTERED_EDIT_COST) + insertedBytes(edit) / BYTES_PER_COST;
    bytes += BYTES_PER_COST + insertedBytes(edit);
    lastIndex = index;
    edits.push(edit);
  }
  builder.add(id, { ...remaining, edits });
}

/** A partly written collection has no expiry until its last chunk has been applied. */
const partial = (mutation: TreeMutation, edits: readonly TreeEdit[]): TreeMutation => ({
  ...mutation,
  edits,
  isPartial: true,
  expiresAt: null,
  nextElementExpiry: null,
});

/** A new tree is rebuilt leaf by leaf, which is much cheaper for the replicas than repeating its edits. */
function* shortestEdits({ base, edits, change }: TreeMutation): Generator<TreeEdit> {
  if (base !== null || change === undefined) {
    yield* edits;
    return;
  }
  const tree = new Tree(change.root, ({ id }) => must<Page>(change.pages.get(id), 'a new page'));
  let count = 0;
  for (const item of tree.contents()) {
    yield appendEdit(item, count);
    count += typeof item === 'string' ? countCells(item) : 1;
  }
}
