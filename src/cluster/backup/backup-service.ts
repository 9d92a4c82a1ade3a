/**
 * Opens a consistent view on the leaders of all shards, and relays its chunks. Only those nodes
 * hold state, so a client may continue a backup through any node.
 *
 * @see docs/internals/backup.md
 */

import type { OpenedBackup, ReadBackupRequest } from '../../api/backup.js';
import { RkvError, toRkvError } from '../../api/errors.js';
import { PROBE_DATABASE } from '../../api/limits.js';
import { errorReply, type Reply, unwrapReply } from '../../api/reply.js';
import type { UserRecord } from '../../api/users.js';
import { asBuffer, type ByteKey, fromByteKey } from '../../common/bytes.js';
import { crc32 } from '../../common/checksum.js';
import { sleep, type Timer } from '../../common/clock.js';
import type { MonoMs } from '../../common/time.js';
import type { RouteResult } from '../../kv/routing.js';
import { isFunctionStore } from '../../kv/scripting/function-store.js';
import { isScriptStore } from '../../kv/scripting/script-store.js';
import type { WritePause } from '../../raftstore/replica/write-queue.js';
import {
  type BackupKey,
  compareChunks,
  encodeChunk,
  MAX_CHUNK_RECORDS,
} from '../../rpc/codec/backup-chunk.js';
import type { BucketRange } from '../../shard/descriptor.js';
import { type GroupId, META_GROUP, type NodeId, shardId } from '../../shard/ids.js';
import { BUCKETS } from '../../shard/slot.js';
import type { NodeState } from '../../storage/store/node-state.js';
import type { KeyView } from '../../storage/store/snapshot/key-view.js';
import type { StoredKey } from '../../storage/store/types.js';
import type { ClusterContext } from '../context.js';
import type { DataDir } from '../membership/data-dir.js';
import { BARRIER_READ } from '../metadata/linearizable-read.js';
import { accepted } from '../metadata/meta-client.js';
import type { Messenger, RemoteCall } from '../peers/messenger.js';

interface BackupServiceDeps extends ClusterContext {
  readonly store: Pick<NodeState, 'openKeyView'>;
  readonly dataDir: Pick<DataDir, 'identity'>;
  readonly messenger: Messenger;
  readonly users: { records(): Promise<readonly UserRecord[]> };
  readonly randomBytes: (length: number) => Uint8Array;
}

/** Each `step` calls the `BackupPart` method of the same name on the receiving node. */
type PartRequest = { readonly id: string } & (
  | { readonly step: 'capture'; readonly pauseMs: number }
  | { readonly step: 'read'; readonly index: number }
  | { readonly step: 'confirm' | 'close' }
);

/** The longest time that one attempt may pause writes. */
const PAUSE_MS = 800;
/** Failures that outlast any failover suggest slow disks or links, so allow a longer pause. */
const LONG_PAUSE_AFTER_MS = 10_000;
const LONG_PAUSE_MS = 2500;
const MIN_RETRY_MS = 100;
/** A view keeps deleted data on disk, so one that is no longer read is closed. */
const IDLE_TIMEOUT_MS = 60_000;
const MAX_OPEN_PARTS = 16;

const notReady = (message: string): RkvError => new RkvError('NOT_READY', message);

function coversEveryBucketOnce(shards: readonly CapturedShard[]): boolean {
  let next = 0;
  for (const { range } of shards.toSorted((a, b) => a.range.first - b.range.first)) {
    if (range.first !== next) return false;
    next = range.last + 1;
  }
  return next === BUCKETS;
}

export class BackupService {
  readonly #deps: BackupServiceDeps;
  readonly #remoteCall: RemoteCall<Uint8Array, Reply>;
  readonly #parts = new Map<string, { readonly part: BackupPart; idleTimer?: Timer }>();
  #isClosed = false;

  constructor(deps: BackupServiceDeps) {
    this.#deps = deps;
    this.#remoteCall = deps.messenger.define('backup', (json: Uint8Array) =>
      this.#serve(JSON.parse(asBuffer(json).toString())).catch((thrown: unknown) => {
        const { code, message } = toRkvError(thrown);
        return errorReply(code, message);
      }),
    );
  }

  /**
   * Captures the cluster's state at one moment during the call.
   *
   * @throws {RkvError} `NOT_READY` if no attempt succeeds in time; `CONFLICT` during a restore.
   */
  async open(timeoutMs: number): Promise<OpenedBackup> {
    const { clock } = this.#deps;
    const startedAt = clock.monotonic();
    for (;;) {
      const attemptAt = clock.monotonic();
      const pauseMs = attemptAt - startedAt < LONG_PAUSE_AFTER_MS ? PAUSE_MS : LONG_PAUSE_MS;
      try {
        return await this.#attempt(pauseMs);
      } catch (thrown) {
        if (!(thrown instanceof RkvError && thrown.retryable)) throw thrown;
        // Between attempts, let writes run for longer than they were paused.
        const waitMs = MIN_RETRY_MS + clock.monotonic() - attemptAt;
        if (this.#isClosed || clock.monotonic() + 2 * waitMs >= startedAt + timeoutMs)
          throw new RkvError('NOT_READY', `cannot start the backup: ${thrown.message}`, {
            hint: 'rkv status',
          });
        await sleep(clock, waitMs);
      }
    }
  }

  /**
   * Returns an encoded chunk, or null after the node's last.
   *
   * @throws {RkvError} `EXPIRED` if the node no longer has the view.
   */
  read({ id, node, index }: ReadBackupRequest): Promise<Uint8Array | null> {
    return this.#call(node as NodeId, { step: 'read', id, index });
  }

  /** Closes a backup's views in the background. A node that misses this closes its view later. */
  release(id: string): void {
    for (const node of this.#deps.meta.metadata.nodes)
      this.#call(node.id as NodeId, { step: 'close', id }).catch(() => undefined);
  }

  /** Records in the metadata that a backup has just been written in full. */
  async record(timeoutMs: number): Promise<void> {
    const { clusterClock } = this.#deps.raftStore;
    const at = clusterClock.now() + clusterClock.wallOffsetMs;
    accepted(await this.#deps.metaClient.propose({ op: 'record-backup', at }, timeoutMs));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#parts.keys()].map((id) => this.#closePart(id)));
  }

  async #attempt(pauseMs: number): Promise<OpenedBackup> {
    const { clock, meta, raftStore, randomBytes } = this.#deps;
    const users = await this.#deps.users.records();
    const nodes = this.#leaders();
    const id = asBuffer(randomBytes(8)).toString('hex');
    const callAll = (request: PartRequest) =>
      Promise.all(nodes.map((node) => this.#call<string>(node, request)));
    const startedAt = clock.monotonic();
    try {
      const captured = await callAll({ step: 'capture', id, pauseMs });
      const shards = captured.flatMap((json) => JSON.parse(json) as CapturedShard[]);
      if (!coversEveryBucketOnce(shards)) throw notReady('shards or their leaders are changing');
      const { wallOffsetMs } = raftStore.clusterClock;
      const manifest = {
        id,
        clusterName: meta.metadata.clusterName,
        createdAt: raftStore.clusterClock.now() + wallOffsetMs,
        wallOffsetMs,
        revision: Math.max(...shards.map(({ revision }) => revision)),
        keys: shards.reduce((sum, { keys }) => sum + keys, 0),
        users,
        // This node's metadata may lag, but every directory records a version before any leader uses it.
        clusterVersion: this.#deps.dataDir.identity.clusterVersion,
      };
      await callAll({ step: 'confirm', id });
      return { manifest, nodes, pausedMs: Math.ceil(clock.monotonic() - startedAt) };
    } catch (thrown) {
      this.release(id);
      throw thrown;
    }
  }

  /** Fails early if a shard has no leader, so that the others are not paused needlessly. */
  #leaders(): NodeId[] {
    const { meta, raftStore } = this.#deps;
    const leaders = meta.metadata.shards.map(({ id }) => {
      const leader = raftStore.leaders.get(shardId(id));
      if (leader !== null && (leader === raftStore.node || raftStore.heartbeats.isAlive(leader)))
        return leader;
      throw new RkvError('NO_LEADER', `shard ${id} has no leader`);
    });
    return [...new Set(leaders)];
  }

  async #call<Result extends Reply>(node: NodeId, request: PartRequest): Promise<Result> {
    const reply = await this.#remoteCall(node, Buffer.from(JSON.stringify(request)));
    if (reply === undefined) throw notReady(`node ${node} does not respond`);
    return unwrapReply<Result>(reply);
  }

  async #serve(request: PartRequest): Promise<Reply> {
    const { id } = request;
    switch (request.step) {
      case 'capture':
        if (this.#isClosed) throw notReady('a node is stopping');
        if (this.#parts.has(id)) throw notReady('a request arrived twice');
        if (this.#parts.size >= MAX_OPEN_PARTS)
          throw new RkvError('OVERLOADED', 'too many backups are running');
        this.#parts.set(id, { part: new BackupPart(this.#deps) });
        return JSON.stringify(await this.#use(id).capture(request.pauseMs));
      case 'confirm':
        if (!this.#parts.has(id)) throw notReady('a node has restarted');
        await this.#use(id).confirm();
        return null;
      case 'read':
        return this.#use(id).read(request.index);
      case 'close':
        await this.#closePart(id);
        return null;
    }
  }

  /** Returns an open part and restarts its idle timer. */
  #use(id: string): BackupPart {
    const { clock, raftStore } = this.#deps;
    const open = this.#parts.get(id);
    if (open === undefined) {
      const reason = `node ${raftStore.node} restarted, or the backup stalled for too long`;
      throw new RkvError('EXPIRED', `the backup must be started again: ${reason}`);
    }
    open.idleTimer?.cancel();
    open.idleTimer = clock.after(IDLE_TIMEOUT_MS, () => void this.#closePart(id));
    return open.part;
  }

  async #closePart(id: string): Promise<void> {
    const open = this.#parts.get(id);
    this.#parts.delete(id);
    open?.idleTimer?.cancel();
    // Closing only fails if the store has, which stops the node anyway.
    await open?.part.close().catch(() => undefined);
  }
}

/** The state of a shard in the view. */
interface CapturedShard {
  readonly group: GroupId;
  readonly range: BucketRange;
  readonly rangeEpoch: number;
  readonly revision: number;
  readonly keys: number;
}

const POLL_MS = 2;
const CONFIRM_TIMEOUT_MS = 2000;

const ignore = (): void => undefined;

/**
 * One node's part of a backup: a view of the shards that it leads.
 *
 * Consistency rests on `confirm` alone. Pausing writes only makes it likely to succeed, so the pause
 * is not replicated, and may expire or be lost with the leadership at any time.
 */
class BackupPart {
  readonly #deps: BackupServiceDeps;
  readonly #pauses = new Map<GroupId, WritePause>();
  #pauseTimer: Timer | null = null;
  #shards: CapturedShard[] = [];
  #view: Promise<KeyView> | null = null;
  #chunks: AsyncGenerator<Buffer, void> | null = null;
  /** Kept in case the response is lost. */
  #lastRead = { index: -1, chunk: Promise.resolve<Buffer | null>(null) };

  constructor(deps: BackupServiceDeps) {
    this.#deps = deps;
  }

  /**
   * Pauses writes for at most `pauseMs`, lets running transactions finish, and opens the view.
   *
   * @throws {RkvError} `NOT_READY` if the pause expires first.
   */
  async capture(pauseMs: number): Promise<readonly CapturedShard[]> {
    const { clock, raftStore, store } = this.#deps;
    // Applying chunks takes longer than a pause may last.
    for (const [group, { isLeader, stateMachine }] of raftStore.replicas)
      if (isLeader && stateMachine?.locks.chunkedIntents().length)
        throw notReady(`shard ${group} is committing a long command`);
    for (const [group, replica] of raftStore.replicas) {
      const pause = group === META_GROUP ? null : replica.requests.pauseWrites();
      if (pause !== null) this.#pauses.set(group, pause);
    }
    this.#pauseTimer = clock.after(pauseMs, () => this.#resumeWrites());
    for (const [group, pause] of this.#pauses) {
      while (!pause.isDrained()) {
        await sleep(clock, POLL_MS);
        if (this.#pauseTimer === null)
          throw notReady(`shard ${group} has unfinished writes or transactions`);
      }
    }
    this.#shards = Array.from(this.#pauses.keys(), (group) => this.#describe(group));
    this.#view = store.openKeyView();
    this.#chunks = readChunks(await this.#view, this.#shards);
    return this.#shards;
  }

  /**
   * Checks with a quorum that the view is still current, and resumes writes. Call once every node
   * has opened its view.
   *
   * @throws {RkvError} `NOT_READY` if a shard has changed, or holds a part of a transaction.
   */
  async confirm(): Promise<void> {
    try {
      await Promise.all(this.#shards.map((shard) => this.#confirmShard(shard)));
    } finally {
      this.#resumeWrites();
    }
  }

  /** Returns the next chunk, or the previous one again for a retry. Null marks the end. */
  async read(index: number): Promise<Buffer | null> {
    if (this.#chunks !== null && index === this.#lastRead.index + 1) {
      const chunks = this.#chunks;
      // Chaining keeps a failure from looking like the end to the next read.
      const chunk = this.#lastRead.chunk.then(async () => (await chunks.next()).value ?? null);
      this.#lastRead = { index, chunk };
    }
    if (index !== this.#lastRead.index)
      throw new RkvError('CONFLICT', `chunk ${index} of the backup was requested out of order`);
    return this.#lastRead.chunk;
  }

  async close(): Promise<void> {
    this.#resumeWrites();
    await this.#lastRead.chunk.catch(ignore);
    await this.#chunks?.return();
    await this.#view?.then((view) => view.close(), ignore);
  }

  async #confirmShard({ group, revision, rangeEpoch }: CapturedShard): Promise<void> {
    const { clock, raftStore } = this.#deps;
    const replica = raftStore.replicas.get(group);
    const deadline = (clock.monotonic() + CONFIRM_TIMEOUT_MS) as MonoMs;
    const result =
      replica &&
      (await new Promise<RouteResult>((done) => replica.read({ ...BARRIER_READ, deadline, done })));
    if (result?.kind !== 'reply') throw notReady(`shard ${group} is unavailable`);
    const current = this.#describe(group);
    if (current.revision !== revision || current.rangeEpoch !== rangeEpoch)
      throw notReady(`shard ${group} changed before all nodes were ready`);
  }

  #describe(group: GroupId): CapturedShard {
    const replica = this.#deps.raftStore.replicas.get(group);
    if (!replica?.stateMachine || replica.unavailable)
      throw notReady(`shard ${group} is unavailable`);
    const { state, locks } = replica.stateMachine;
    const { range, rangeEpoch, revision, mergeState } = state.descriptor;
    // The target of the merge may already be writing to a frozen shard's buckets.
    if (mergeState.kind === 'frozen') throw notReady(`shard ${group} is being merged`);
    if (locks.hasImminentWrites) throw notReady(`shard ${group} has unfinished transactions`);
    if (locks.findOpenRestore(range) !== undefined)
      throw new RkvError(
        'CONFLICT',
        'cannot back up a cluster with an unfinished restore or import',
      );
    return { group, range, rangeEpoch, revision, keys: state.counts().keys };
  }

  #resumeWrites(): void {
    this.#pauseTimer?.cancel();
    this.#pauseTimer = null;
    for (const pause of this.#pauses.values()) pause.resume();
    this.#pauses.clear();
  }
}

const FULL_CHUNK_BYTES = 256 * 1024;
/** The mean number of content-defined boundaries in the data of a full chunk. */
const BOUNDARIES_PER_CHUNK = 8;

/** Returns a size as a fraction of a full chunk. */
const fillOf = (records: number, bytes: number): number =>
  Math.max(records / MAX_CHUNK_RECORDS, bytes / FULL_CHUNK_BYTES);

/** Collects the keys and elements of a bucket's next chunk. */
class ChunkBuilder {
  readonly #bucket: number;
  #sequence = 0;
  #keys: BackupKey[] = [];
  #records = 0;
  #bytes = 0;

  constructor(bucket: number) {
    this.#bucket = bucket;
  }

  get isEmpty(): boolean {
    return this.#records === 0;
  }

  /**
   * Whether a key or element starts the next chunk. Boundaries are content-defined, so that an
   * insertion does not shift all later ones, which would defeat the deduplication of backups.
   */
  endsBefore(name: ByteKey, value: Uint8Array): boolean {
    const fill = fillOf(this.#records, this.#bytes);
    if (fill < 0.5) return false;
    const chance = BOUNDARIES_PER_CHUNK * fillOf(1, name.length + value.length);
    // The elements of a list have no names.
    return fill >= 1 || crc32(name === '' ? value : fromByteKey(name)) < chance * 2 ** 32;
  }

  addKey({ database, key, meta, value }: StoredKey, isContinuation: boolean): void {
    this.#keys.push({
      database,
      key,
      type: meta.type,
      expiresAt: meta.expiresAt,
      nextElementExpiry: meta.tree?.nextElementExpiry ?? null,
      stringLength: meta.tree?.stringLength ?? null,
      value,
      isContinuation,
      elements: [],
    });
    this.#records++;
    this.#bytes += key.length + value.length;
  }

  addElement(owner: StoredKey, element: BackupKey['elements'][number]): void {
    if (this.isEmpty) this.addKey(owner, true);
    this.#keys.at(-1)?.elements.push(element);
    this.#records++;
    this.#bytes += element.name.length + element.value.length;
  }

  take(): Buffer {
    const keys = this.#keys;
    this.#keys = [];
    this.#records = 0;
    this.#bytes = 0;
    return encodeChunk({ bucket: this.#bucket, sequence: this.#sequence++, keys });
  }
}

async function* addElements(view: KeyView, group: GroupId, key: StoredKey, chunk: ChunkBuilder) {
  for await (const page of view.elements(group, key)) {
    for (const element of page) {
      if (chunk.endsBefore(element.name, element.value)) yield chunk.take();
      chunk.addElement(key, element);
    }
  }
}

const isBackedUp = (key: StoredKey): boolean =>
  key.database !== PROBE_DATABASE || isScriptStore(key) || isFunctionStore(key);

async function* bucketChunks(view: KeyView, group: GroupId, bucket: number) {
  const chunk = new ChunkBuilder(bucket);
  for await (const page of view.keys(group, bucket)) {
    for (const key of page.filter(isBackedUp)) {
      if (chunk.endsBefore(key.key, key.value)) yield chunk.take();
      chunk.addKey(key, false);
      if (key.meta.tree !== null) yield* addElements(view, group, key, chunk);
    }
  }
  if (!chunk.isEmpty) yield chunk.take();
}

/**
 * Yields the encoded chunks of some shards, ordered by `compareChunks`.
 *
 * @throws {RkvError} `CORRUPT` if the stored data fails verification.
 */
export async function* readChunks(
  view: KeyView,
  shards: readonly { readonly group: GroupId; readonly range: BucketRange }[],
): AsyncGenerator<Buffer, void> {
  const buckets = shards.flatMap(({ group, range: { first, last } }) =>
    Array.from({ length: last - first + 1 }, (_, i) => ({
      bucket: first + i,
      sequence: 0,
      chunks: bucketChunks(view, group, first + i),
    })),
  );
  try {
    for (;;) {
      const [head] = buckets.sort(compareChunks);
      if (head === undefined) return;
      const next = await head.chunks.next();
      head.sequence++;
      if (next.done) buckets.shift();
      else yield next.value;
    }
  } finally {
    await Promise.all(buckets.map(({ chunks }) => chunks.return()));
  }
}
