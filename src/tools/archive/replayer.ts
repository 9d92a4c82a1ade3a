/** Rebuilds a chain's states in a scratch store. See docs/internals/archive.md#restore. */
import { createHash } from 'node:crypto';
import type { BackupManifest } from '../../api/backup.js';
import { SEARCH_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import type { ChangeBatch } from '../../cluster/backup/change-record.js';
import { isBackedUp, readChunks } from '../../cluster/backup/read-chunks.js';
import { initialDescriptor } from '../../cluster/membership/initial-groups.js';
import { must } from '../../common/assert.js';
import { sleep, systemClock, yieldToEventLoop } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { applyBatches } from '../../kv/apply.js';
import type { KeyWrite, TreeWrite, WriteBatch } from '../../kv/entry/types.js';
import { leafBytesFor, newTree } from '../../kv/handler/tree-write.js';
import { STRING } from '../../kv/handler/txn.js';
import { prefetchBatches } from '../../kv/loading/prefetch.js';
import { isCatalog } from '../../kv/search/catalog.js';
import { createStateMachine, type StateMachine } from '../../kv/state-machine.js';
import { type BackupKey, parseChunk } from '../../rpc/codec/backup-chunk.js';
import { initialGroups } from '../../shard/bootstrap.js';
import { nodeId, type Revision, replicaId } from '../../shard/ids.js';
import type { OrderedStore } from '../../storage/engine/ordered-store.js';
import { newTreeId } from '../../storage/store/encoding/keys.js';
import { type NodeState, openNodeState } from '../../storage/store/node-state.js';
import type { NodeStateHooks } from '../../storage/store/types.js';
import { countCells } from '../../storage/tree/cells.js';
import { appendEdit } from '../../storage/tree/tree.js';
import { checkSupportedVersion } from '../backup/backup.js';
import type { ReplayItem } from './point-changes.js';
import type { Point, StoredMark } from './segment.js';

/** Flushes and garbage collection get a turn after about this many writes and edits. */
const WRITES_PER_STEP = 256;
/** The store is never reopened, so only the overlay's size is a reason to flush. */
const FLUSH_AGE_MS = 60_000;
/** Half of a node's limit, because a replay keeps the overlay full all the time. */
const WRITE_STALL_BYTES = 8 * 1024 * 1024;
/** Dropped trees wait in memory for garbage collection, which a replay can outpace. */
const MAX_GC_BACKLOG = 20_000;
const GC_POLL_MS = 10;
/** As in the ID of a cluster's own backup. */
const ID_DIGITS = 16;

const SHARD = must(initialGroups([nodeId(1)], 1, 1).at(-1), 'a shard with all buckets');

type Changes = Pick<ChangeBatch, 'writes' | 'clears'>;

/** The ID of a point's backup. It is the same in every replay, so an interrupted restore can resume. */
export const backupIdOf = (fullBackupId: string, { index, time }: Point): string =>
  createHash('sha256').update(`${fullBackupId} ${index} ${time}`).digest('hex').slice(0, ID_DIGITS);

/** Lets a replay wait for the store's back-pressure, and see failures of its background work. */
class StoreEvents implements NodeStateHooks {
  #failure: { readonly error: unknown } | null = null;
  #wake: (() => void) | undefined;

  onFlushed(): void {
    // There is no log to release.
  }

  onDrained(): void {
    this.#wake?.();
  }

  onFatal(error: unknown): void {
    this.#failure ??= { error };
    this.#wake?.();
  }

  onCorrupt(_group: unknown, reason: string): void {
    this.onFatal(new RkvError('STORAGE_FAILED', `the scratch store is damaged: ${reason}`));
  }

  throwIfFailed(): void {
    if (this.#failure !== null) throw this.#failure.error;
  }

  drained(): Promise<void> {
    this.throwIfFailed();
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }
}

/**
 * A cluster archives only the keys that its backups have. So any other key is one that a later release
 * has added to both. It can precede the first mark with that release's cluster version.
 */
function checkKnownKeys({ writes }: Changes): void {
  if (writes.every(isBackedUp)) return;
  throw new RkvError('CONFLICT', 'this archive has internal keys of a later rkv release', {
    hint: 'use the rkv release that wrote it',
  });
}

/** The cluster's tree IDs derive from its revisions, and could collide with those of loaded trees. */
function withOwnTreeId(write: KeyWrite, revision: Revision, index: number): KeyWrite {
  const { tree } = write;
  if (tree?.base.kind !== 'new') return write;
  return { ...write, tree: { ...tree, base: { ...tree.base, id: newTreeId(revision, index) } } };
}

/**
 * One shard that owns all buckets. Its log time stays at zero, so only an archived purge removes an
 * expired key. Call `load` for each chunk of the full backup, and then `apply`. Calls must not overlap.
 * All methods pass on the store's errors.
 */
export class Replayer {
  readonly #node: NodeState;
  readonly #machine: StateMachine;
  readonly #events: StoreEvents;
  readonly #fullBackupId: string;
  /** By bucket, the number of elements loaded into the last tree, which the next chunk may continue. */
  readonly #loadedElements = new Map<number, number>();
  #lastMark: BackupManifest;
  #clusterRevision: number;
  /** An archive records the cluster version only at marks, and an index can precede the next one. */
  #hasWrittenCatalog = false;

  private constructor(
    node: NodeState,
    machine: StateMachine,
    events: StoreEvents,
    full: BackupManifest,
  ) {
    this.#node = node;
    this.#machine = machine;
    this.#events = events;
    this.#fullBackupId = full.id;
    this.#lastMark = full;
    this.#clusterRevision = full.revision;
  }

  /**
   * @param store - Empty, on disk or in memory. The caller closes it after the replayer.
   * @param full - The manifest of the chain's full backup.
   * @throws {RkvError} `CONFLICT` if the backup is of a later release.
   */
  static async open(store: OrderedStore, full: BackupManifest): Promise<Replayer> {
    checkSupportedVersion(full);
    const events = new StoreEvents();
    const node = await openNodeState({
      store,
      clock: systemClock,
      hooks: events,
      hashSeed: 1,
      flushAgeMs: FLUSH_AGE_MS,
      writeStallBytes: WRITE_STALL_BYTES,
      indexesExpiry: false,
      // No request is waiting for the event loop.
      syncReadBudgetMs: Infinity,
    });
    const state = node.create(initialDescriptor(SHARD, replicaId(1), node));
    return new Replayer(node, await createStateMachine({ state }), events, full);
  }

  /** Totals of the user databases, including expired keys. */
  get size(): { readonly keys: number; readonly bytes: number } {
    return this.#machine.state.counts();
  }

  /**
   * Loads the next chunk of the full backup. Unlike a restore, it omits nothing and shifts no time,
   * because later edits assume exactly this state.
   *
   * @throws {RkvError} `CORRUPT` if the chunk is malformed.
   */
  async load(chunk: Uint8Array): Promise<void> {
    const { bucket, keys } = parseChunk(chunk);
    const writes = keys.map((key) => ({
      bucket,
      database: key.database,
      key: key.key,
      type: key.type,
      expiresAt: key.expiresAt,
      value: key.value,
      patches: null,
      tree:
        key.type === STRING && key.stringLength === null ? null : this.#toTreeWrite(bucket, key),
      treeMoved: false,
      previous: key.isContinuation ? undefined : null,
    }));
    await this.#applyStep([{ writes, clears: [] }]);
  }

  /**
   * Applies the next items of the chain.
   *
   * @throws {RkvError} `CORRUPT` if a mark has counted a different number of keys; `CONFLICT` if an
   *   item shows that the cluster was upgraded to a later release.
   */
  async apply(items: Iterable<ReplayItem>): Promise<void> {
    const step: Changes[] = [];
    let writes = 0;
    for (const item of items) {
      if (item.kind === 'batch') {
        checkKnownKeys(item.batch);
        this.#hasWrittenCatalog ||= item.batch.writes.some(isCatalog);
        step.push(item.batch);
        for (const { tree } of item.batch.writes) writes += 1 + (tree?.edits.length ?? 0);
        this.#clusterRevision = Math.max(this.#clusterRevision, item.revision);
        if (writes < WRITES_PER_STEP) continue;
      }
      await this.#applyStep(step.splice(0));
      writes = 0;
      if (item.kind === 'mark') this.#passMark(item.mark);
    }
    await this.#applyStep(step);
    while (this.#node.stats().pendingGcMarkers > MAX_GC_BACKLOG) {
      this.#events.throwIfFailed();
      await sleep(systemClock, GC_POLL_MS);
    }
  }

  /** Describes the current state as a backup. */
  manifest(point: Point): BackupManifest {
    const clusterVersion = Math.max(this.#lastMark.clusterVersion ?? 0, SEARCH_CLUSTER_VERSION);
    return {
      ...this.#lastMark,
      ...(this.#hasWrittenCatalog && { clusterVersion }),
      id: backupIdOf(this.#fullBackupId, point),
      createdAt: point.time,
      revision: this.#clusterRevision,
      keys: this.size.keys,
    };
  }

  /** Yields the chunks that a backup of the cluster would have had in the current state. */
  async *chunks(): AsyncGenerator<Buffer, void> {
    const view = await this.#node.openKeyView();
    try {
      yield* readChunks(view, [SHARD]);
    } finally {
      await view.close();
      this.#events.throwIfFailed();
    }
  }

  close(): Promise<void> {
    return this.#node.close();
  }

  #toTreeWrite(bucket: number, stored: BackupKey): TreeWrite {
    const { database, key, isContinuation, nextElementExpiry, stringLength } = stored;
    const leafBytes = leafBytesFor(stored.type, this.#machine.state.pageBytes);
    let count = isContinuation ? (this.#loadedElements.get(bucket) ?? 0) : 0;
    const edits = [];
    for (const item of newTree(leafBytes).pack(stored.elements)) {
      edits.push(appendEdit(item, count));
      count += typeof item === 'string' ? countCells(item) : 1;
    }
    this.#loadedElements.set(bucket, count);
    const base: TreeWrite['base'] = isContinuation
      ? { kind: 'key', ref: { bucket, database, key } }
      : { kind: 'new', id: '', leafBytes };
    return { base, nextElementExpiry, stringLength, edits };
  }

  /** The shards' revisions interleave, but a clear hides keys by revision, so batches are renumbered. */
  #toWriteBatches(step: readonly Changes[]): WriteBatch[] {
    const first = this.#machine.state.descriptor.revision + 1;
    return step
      .filter(({ writes, clears }) => writes.length + clears.length > 0)
      .map((changes, offset) => {
        const revision = (first + offset) as Revision;
        const writes = changes.writes.map((write, i) => withOwnTreeId(write, revision, i));
        return { requestId: null, replies: [], revision, writes, clears: changes.clears };
      });
  }

  async #applyStep(step: readonly Changes[]): Promise<void> {
    const batches = this.#toWriteBatches(step);
    if (batches.length === 0) return;
    try {
      await prefetchBatches(this.#machine, batches, () => []);
      applyBatches(this.#machine, batches);
      await yieldToEventLoop(systemClock);
      while (this.#node.saturated) await this.#events.drained();
    } finally {
      // Replaces the store's own `CORRUPT`, which would be taken for damage to the archive.
      this.#events.throwIfFailed();
    }
  }

  #passMark(mark: StoredMark): void {
    checkSupportedVersion(mark);
    if (mark.keys !== this.size.keys) {
      const iso = ({ createdAt }: StoredMark): string => new Date(createdAt).toISOString();
      throw new RkvError(
        'CORRUPT',
        `the cluster had ${mark.keys} keys at ${iso(mark)}, but the archived changes lead to ${this.size.keys}`,
        {
          hint: `to restore the last point at which they agreed, pass --at ${iso(this.#lastMark)}`,
        },
      );
    }
    this.#lastMark = { ...this.#lastMark, ...mark };
    this.#clusterRevision = Math.max(this.#clusterRevision, mark.revision);
  }
}
