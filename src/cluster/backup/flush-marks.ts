/**
 * Delays a FLUSHDB or FLUSHALL until the archiver has taken a mark, so that a restore can bring back
 * every write from before the flush. With several shards, the last point could otherwise be a whole
 * `--interval` old.
 *
 * Nodes cannot call the archiver, and do not know which of them it polls. Suppose that it polls node 1,
 * and a client sends FLUSHALL to node 2:
 *
 * 1. Node 2 calls `awaitMark` on all live nodes. The flush has written nothing, and holds no lock.
 * 2. Node 3 has not heard from the archiver lately, and declines at once. Node 1 keeps the call open.
 * 3. Node 1's next reply to the archiver says that a flush is waiting.
 * 4. The archiver asks node 1 for a mark. When that succeeds, node 1 answers the call, and node 2
 *    runs the flush.
 *
 * Node 2 cannot take the mark itself. The archiver may meanwhile have read beyond the mark's position,
 * and a point must be a prefix of what it has read.
 *
 * All of this is best effort. If any step fails or is slow, the flush runs without the mark.
 *
 * @see docs/internals/archive.md#the-mark-before-a-flush
 */
import { MAX_FLUSH_WAIT_MS } from '../../api/archive.js';
import type { Clock } from '../../common/clock.js';
import type { MonoMs } from '../../common/time.js';
import { Phase, type Trace } from '../../common/trace.js';
import type { NodeId } from '../../shard/ids.js';
import type { ClusterContext } from '../context.js';
import { isArchiverRunning } from '../metadata/archive-lease.js';
import type { Messenger, RemoteCall } from '../peers/messenger.js';

/**
 * An archiver polls several times a second. One that has been silent for this long has crashed, is
 * waiting for room in its spool, or has turned to another node, even if it still holds the lease.
 */
const ARCHIVER_SILENCE_MS = 5000;

type Deps = Pick<ClusterContext, 'node' | 'clock' | 'meta' | 'raftStore'> & {
  readonly messenger: Messenger;
};

/** Ends a wait, and says whether a mark was taken. Only the first call counts. */
type EndWait = (isMarked: boolean) => void;

export class FlushMarks {
  readonly #deps: Deps;
  /** Takes the longest wait in milliseconds, and returns whether a mark was taken. */
  readonly #awaitMark: RemoteCall<number, boolean>;
  /** The flushes that this node has received, and is delaying. */
  readonly #delayedFlushes = new Set<EndWait>();
  /** The open `awaitMark` calls, from any node. */
  readonly #openCalls = new Set<EndWait>();
  #polledAt = -Infinity;
  #isStopped = false;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#awaitMark = deps.messenger.define('awaitMark', 'binary', (waitMs: number) => {
      const isPolled = deps.clock.monotonic() - this.#polledAt < ARCHIVER_SILENCE_MS;
      return isPolled && !this.#isStopped && this.#startWait(this.#openCalls, waitMs).ended;
    });
  }

  /** Whether an archiver is running, so that `waitForMark` can succeed. */
  get isNeeded(): boolean {
    const { meta, raftStore } = this.#deps;
    if (this.#isStopped || !raftStore.clusterClock.trusted) return false;
    return isArchiverRunning(meta.metadata.archive, raftStore.clusterClock.now());
  }

  /**
   * Waits for a mark that begins after this call, for at most `MAX_FLUSH_WAIT_MS`. Never rejects.
   *
   * @param maxWaitMs - A further limit on the wait.
   * @returns Whether the mark was taken.
   */
  waitForMark(maxWaitMs: number): Promise<boolean> {
    const { node: self, meta, raftStore } = this.#deps;
    const waitMs = Math.max(0, Math.floor(Math.min(maxWaitMs, MAX_FLUSH_WAIT_MS)));
    const { ended, end } = this.#startWait(this.#delayedFlushes, waitMs);
    const calls = meta.metadata.nodes
      .map(({ id }) => id as NodeId)
      .filter((node) => node === self || raftStore.heartbeats.isAlive(node))
      .map(async (node) => {
        if ((await this.#awaitMark(node, waitMs, waitMs)) === true) end(true);
      });
    void Promise.all(calls).then(() => end(false));
    return ended;
  }

  /** Call for each poll of the archiver. Returns whether a flush is waiting for a mark. */
  onPoll(): boolean {
    this.#polledAt = this.#deps.clock.monotonic();
    return this.#openCalls.size > 0;
  }

  /**
   * Takes the archiver's mark, and then releases the flushes that were waiting when it began. One that
   * arrives during the mark may follow a write that the mark lacks, so it waits for the next.
   */
  async releaseAfter<Mark>(takeMark: () => Promise<Mark>): Promise<Mark> {
    const calls = [...this.#openCalls];
    const mark = await takeMark();
    for (const end of calls) end(true);
    return mark;
  }

  /** Ends all waits, so that they do not delay the node's shutdown. */
  stop(): void {
    this.#isStopped = true;
    for (const end of [...this.#delayedFlushes, ...this.#openCalls]) end(false);
  }

  /** Adds a wait to the set until it is ended, or times out. */
  #startWait(waits: Set<EndWait>, waitMs: number): { ended: Promise<boolean>; end: EndWait } {
    const { promise: ended, resolve } = Promise.withResolvers<boolean>();
    const end: EndWait = (isMarked) => {
      timer.cancel();
      waits.delete(end);
      resolve(isMarked);
    };
    const timer = this.#deps.clock.after(waitMs, () => end(false));
    waits.add(end);
    return { ended, end };
  }
}

/**
 * Delays a flush for a mark, and returns for how many milliseconds. A client's own deadline cannot move,
 * so the wait leaves at least half of the time for the flush.
 */
export async function awaitMark(
  marks: Pick<FlushMarks, 'waitForMark'>,
  clock: Clock,
  deadline: MonoMs,
  trace: Trace | undefined,
): Promise<number> {
  const startedAt = clock.monotonic();
  trace?.enter(Phase.archiveMark, startedAt);
  await marks.waitForMark((deadline - startedAt) / 2);
  trace?.enter(Phase.routing);
  return clock.monotonic() - startedAt;
}
