/**
 * Opens a consistent view on the leaders of all shards, and relays its chunks. Only those nodes
 * hold state, so a client may continue a backup through any node.
 *
 * @see docs/internals/backup.md
 */

import { MAX_MARK_PAUSE_MS, type Mark } from '../../api/archive.js';
import type { BackupSetting, OpenedBackup, ReadBackupRequest } from '../../api/backup.js';
import { errorReply, type Reply, unwrapReply } from '../../api/reply.js';
import { asBuffer } from '../../common/bytes.js';
import { sleep, type Timer } from '../../common/clock.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import { type NodeId, shardId } from '../../shard/ids.js';
import { isReadFailure } from '../../storage/engine/read-errors.js';
import type { ClusterMetadata } from '../metadata/cluster-metadata.js';
import { readLatestMetadata } from '../metadata/linearizable-read.js';
import { accepted } from '../metadata/meta-client.js';
import type { RemoteCall } from '../peers/messenger.js';
import { BackupPart, type BackupServiceDeps, type CapturedShard, notReady } from './backup-part.js';
import { withUid } from './cluster-uid.js';
import { coversEveryBucketOnce } from './position.js';

/** Each `step` calls the `BackupPart` method of the same name on the receiving node. */
type PartRequest = { readonly id: string } & (
  | { readonly step: 'capture'; readonly pauseMs: number; readonly isMark?: boolean }
  | { readonly step: 'inspect'; readonly shard: number }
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
const METADATA_TIMEOUT_MS = 4000;

const settingsOf = ({ settings = [] }: ClusterMetadata): BackupSetting[] =>
  settings
    .flatMap(({ name, value }) => (value === null ? [] : { name, value }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));

export class BackupService {
  readonly #deps: BackupServiceDeps;
  readonly #remoteCall: RemoteCall<Uint8Array, Reply>;
  readonly #parts = new Map<string, { readonly part: BackupPart; idleTimer?: Timer }>();
  #isClosed = false;

  constructor(deps: BackupServiceDeps) {
    this.#deps = deps;
    this.#remoteCall = deps.messenger.define('backup', 'binary', (json: Uint8Array) =>
      this.#serve(JSON.parse(asBuffer(json).toString())).catch((thrown: unknown) => {
        deps.errors.tolerate('peer method backup failed', thrown);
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
        return await this.#attempt(pauseMs, false);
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
   * Makes one attempt to find a consistent position, without opening a view.
   *
   * @param pauseMs - How long writes may be paused. A cluster with one shard is never paused.
   * @throws {RkvError} `NOT_READY` or `NO_LEADER` if it fails; `CONFLICT` during a restore.
   */
  async mark(pauseMs: number): Promise<Mark> {
    const { manifest, position } = await this.#deps.flushMarks.releaseAfter(() =>
      this.#attempt(Math.min(pauseMs, MAX_MARK_PAUSE_MS), true),
    );
    this.release(manifest.id);
    return { manifest, position };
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

  async #attempt(pauseMs: number, isMark: boolean): Promise<OpenedBackup> {
    const { clock, meta, raftStore, randomBytes } = this.#deps;
    const latest = await readLatestMetadata(this.#deps, METADATA_TIMEOUT_MS);
    const metadata = await withUid(this.#deps, latest, METADATA_TIMEOUT_MS);
    const nodes = this.#leaders();
    const id = asBuffer(randomBytes(8)).toString('hex');
    const callAll = (request: PartRequest) =>
      Promise.all(nodes.map((node) => this.#call<string>(node, request)));
    const startedAt = clock.monotonic();
    const [shard, ...otherShards] = meta.metadata.shards;
    const request: PartRequest =
      isMark && shard !== undefined && otherShards.length === 0
        ? { step: 'inspect', id, shard: shard.id }
        : { step: 'capture', id, pauseMs, isMark };
    try {
      const captured = await callAll(request);
      const shards = captured.flatMap((json) => JSON.parse(json) as CapturedShard[]);
      const position = shards
        .map(({ range, revision }) => ({ ...range, revision }))
        .sort((a, b) => a.first - b.first);
      if (!coversEveryBucketOnce(position)) throw notReady('shards or their leaders are changing');
      const { wallOffsetMs } = raftStore.clusterClock;
      // A leader's clock may be ahead, and a backup must not predate its writes.
      const writeTimes = shards.map(({ clusterTime }) => clusterTime);
      const manifest = {
        id,
        clusterName: metadata.clusterName,
        clusterUid: metadata.uid,
        createdAt: Math.max(raftStore.clusterClock.now(), ...writeTimes) + wallOffsetMs,
        wallOffsetMs,
        revision: Math.max(...shards.map(({ revision }) => revision)),
        keys: shards.reduce((sum, { keys }) => sum + keys, 0),
        users: metadata.users?.records ?? [],
        settings: { values: settingsOf(metadata) },
        // This node's metadata may lag, but every directory records a version before any leader uses it.
        clusterVersion: this.#deps.dataDir.identity.clusterVersion,
      };
      if (request.step === 'capture') await callAll({ step: 'confirm', id });
      return { manifest, nodes, position, pausedMs: Math.ceil(clock.monotonic() - startedAt) };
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
        return JSON.stringify(
          await this.#use(id).capture(request.pauseMs, request.isMark ?? false),
        );
      case 'inspect':
        return JSON.stringify([await new BackupPart(this.#deps).inspect(shardId(request.shard))]);
      case 'confirm':
        if (!this.#parts.has(id)) throw notReady('a node has restarted');
        await this.#use(id).confirm();
        return null;
      case 'read':
        return this.#use(id)
          .read(request.index)
          .catch((error: unknown) => {
            if (!isReadFailure(error)) throw error;
            // LevelDB's iterators never recover from an error, so this view is lost.
            throw new RkvError('EXPIRED', `the backup must be started again: ${error.message}`);
          });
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
