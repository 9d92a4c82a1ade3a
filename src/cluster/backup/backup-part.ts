/**
 * One node's part of a backup: a consistent view of the shards that it leads.
 *
 * @see docs/internals/backup.md
 */

import { sleep, type Timer } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/time.js';
import type { RouteResult } from '../../kv/routing.js';
import type { WritePause } from '../../raftstore/replica/write-queue.js';
import type { BucketRange } from '../../shard/descriptor.js';
import { type GroupId, META_GROUP } from '../../shard/ids.js';
import type { NodeState } from '../../storage/store/node-state.js';
import type { KeyView } from '../../storage/store/snapshot/key-view.js';
import type { ClusterContext } from '../context.js';
import type { DataDir } from '../membership/data-dir.js';
import { BARRIER_READ } from '../metadata/linearizable-read.js';
import type { Messenger } from '../peers/messenger.js';
import type { FlushMarks } from './flush-marks.js';
import { readChunks } from './read-chunks.js';

export interface BackupServiceDeps extends ClusterContext {
  readonly store: Pick<NodeState, 'openKeyView'>;
  readonly dataDir: Pick<DataDir, 'identity'>;
  readonly messenger: Messenger;
  readonly flushMarks: Pick<FlushMarks, 'releaseAfter'>;
  readonly randomBytes: (length: number) => Uint8Array;
}

export const notReady = (message: string): RkvError => new RkvError('NOT_READY', message);

/** The state of a shard in the view. */
export interface CapturedShard {
  readonly group: GroupId;
  readonly range: BucketRange;
  readonly rangeEpoch: number;
  readonly revision: number;
  readonly keys: number;
  /** Of its last entry. */
  readonly clusterTime: number;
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
export class BackupPart {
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
   * @param isMark - Opens no view.
   * @throws {RkvError} `NOT_READY` if the pause expires first.
   */
  async capture(pauseMs: number, isMark: boolean): Promise<readonly CapturedShard[]> {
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
    if (isMark) return this.#shards;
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

  /**
   * Returns the current state of a shard without pausing it. If the shard owns all buckets, that
   * state is consistent by itself, and needs no confirmation.
   *
   * @throws {RkvError} `NOT_READY` if the shard is unavailable, or holds a part of a transaction.
   */
  async inspect(group: GroupId): Promise<CapturedShard> {
    const { clock, raftStore } = this.#deps;
    const replica = raftStore.replicas.get(group);
    const deadline = (clock.monotonic() + CONFIRM_TIMEOUT_MS) as MonoMs;
    const result =
      replica &&
      (await new Promise<RouteResult>((done) => replica.read({ ...BARRIER_READ, deadline, done })));
    if (result?.kind !== 'reply')
      throw notReady(`shard ${group} is unavailable, or is committing a long command`);
    return this.#describe(group);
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
    const current = await this.inspect(group);
    if (current.revision !== revision || current.rangeEpoch !== rangeEpoch)
      throw notReady(`shard ${group} changed before all nodes were ready`);
  }

  #describe(group: GroupId): CapturedShard {
    const replica = this.#deps.raftStore.replicas.get(group);
    if (!replica?.stateMachine || replica.unavailable)
      throw notReady(`shard ${group} is unavailable`);
    const { state, locks } = replica.stateMachine;
    const { range, rangeEpoch, revision, mergeState, clusterTime } = state.descriptor;
    // The target of the merge may already be writing to a frozen shard's buckets.
    if (mergeState.kind === 'frozen') throw notReady(`shard ${group} is being merged`);
    if (locks.hasImminentWrites) throw notReady(`shard ${group} has unfinished transactions`);
    if (locks.findOpenRestore(range) !== undefined)
      throw new RkvError(
        'CONFLICT',
        'cannot back up a cluster with an unfinished restore or import',
      );
    return { group, range, rangeEpoch, revision, keys: state.counts().keys, clusterTime };
  }

  #resumeWrites(): void {
    this.#pauseTimer?.cancel();
    this.#pauseTimer = null;
    for (const pause of this.#pauses.values()) pause.resume();
    this.#pauses.clear();
  }
}
