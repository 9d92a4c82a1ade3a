/** Fills a node's change buffer for as long as an archiver may read it. */
import type { Timer } from '../../common/clock.js';
import type { WriteBatch } from '../../kv/entry/types.js';
import type { MergeEvent } from '../../raftstore/merge-applier.js';
import type { GroupId } from '../../shard/ids.js';
import type { ClusterContext } from '../context.js';
import type { ChangeBuffer } from './change-buffer.js';
import { encodeRecord, toChangeBatches } from './change-record.js';

/** Recording stops after one to two of these periods without a sign of the archiver. */
const ARCHIVER_ABSENCE_MS = 10 * 60_000;

type Deps = Pick<ClusterContext, 'clock' | 'meta' | 'raftStore'>;

export class ChangeRecorder {
  readonly #deps: Deps;
  readonly #buffer: ChangeBuffer;
  /** Set while recording. */
  #timer: Timer | null = null;
  #hasSeenArchiver = false;
  #seenRenewals: number | undefined;

  constructor(deps: Deps, buffer: ChangeBuffer) {
    this.#deps = deps;
    this.#buffer = buffer;
    deps.raftStore.onWritesApplied((group, batches, from) => this.#onWrites(group, batches, from));
    deps.raftStore.mergeApplier.onMerge((merge) => this.#onMerge(merge));
    // Records from before a restart must expire too, even if no write follows.
    if (buffer.bytes > 0 && !this.#isRecording()) buffer.clear();
  }

  /** Starts recording, or postpones its end. */
  keepRecording(): void {
    this.#hasSeenArchiver = true;
    if (this.#timer === null) this.#checkForArchiver();
  }

  #checkForArchiver(): void {
    if (this.#hasSeenArchiver) {
      this.#hasSeenArchiver = false;
      const check = (): void => {
        // Without writes, nothing else notices the renewals.
        if (this.#isRecording()) this.#checkForArchiver();
      };
      this.#timer = this.#deps.clock.after(ARCHIVER_ABSENCE_MS, check, { unref: true });
    } else this.stop();
  }

  /** Frees the buffer. Recording resumes at the next sign of an archiver. */
  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#buffer.clear();
  }

  /** The stored lease makes a restarted node record before the archiver has reached it. */
  #isRecording(): boolean {
    const renewals = this.#deps.meta.metadata.archive?.renewals;
    if (renewals !== this.#seenRenewals) {
      this.#seenRenewals = renewals;
      if (renewals === undefined) this.stop();
      else this.keepRecording();
    }
    return this.#timer !== null;
  }

  #onWrites(group: GroupId, batches: readonly WriteBatch[], from: number): void {
    if (!this.#isRecording()) return;
    const stateMachine = this.#deps.raftStore.replicas.get(group)?.stateMachine;
    if (!stateMachine) return;
    const { range, revision: to, clusterTime: time } = stateMachine.state.descriptor;
    if (to === from) return;
    const header = { first: range.first, last: range.last, from, to, time };
    const changes = toChangeBatches(batches, range, stateMachine.locks);
    this.#buffer.append(header, encodeRecord(header, changes));
  }

  #onMerge({ target: { revision: to, clusterTime: time }, sides }: MergeEvent): void {
    if (!this.#isRecording()) return;
    for (const { range, revision: from } of sides) {
      const header = { ...range, from, to, time };
      if (from < to) this.#buffer.append(header, encodeRecord(header, []));
    }
  }
}
