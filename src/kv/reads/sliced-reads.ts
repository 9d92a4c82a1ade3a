/**
 * Copies long range replies from one version of a tree, in time slices and without locks.
 *
 * @see docs/internals/collections.md#range-reads
 */
import { MAX_REPLY_BYTES } from '../../api/limits.js';
import { joinPacked } from '../../api/packed-reply.js';
import { type PackedReply, type ReplySink, replyBytes } from '../../api/reply.js';
import { yieldToEventLoop } from '../../common/clock.js';
import { toRkvError } from '../../common/errors.js';
import type { StepRunner } from '../../common/steps.js';
import type { MemoryBudget } from '../../memory/budget.js';
import type { PinnedTree, ShardState } from '../../storage/store/types.js';
import type { Page, PageRef, TreeRoot } from '../../storage/tree/page.js';
import { visitRange } from '../../storage/tree/read-ahead.js';
import { Tree } from '../../storage/tree/tree.js';
import { RangeCopier, type RangeReply } from '../handler/range-reply.js';
import { replied } from '../routing.js';
import type { LongRange, ReadResult, ReadTime } from '../source/shard-source.js';

/** Further reads become long commands, which wait in a queue. */
const MAX_READS = 256;
/** How much of the range is loaded together with a cold page. */
const READ_AHEAD_BYTES = 256 * 1024;

const AS_LONG_COMMAND: ReadResult = { kind: 'over-budget' };
/** These two unwind the copy of a slice. */
const PAGE_IS_COLD = new Error('a page is cold');
const PAGE_IS_GONE = new Error('a page has been replaced');

const ignore = (): void => undefined;

/** Starts a load, and rejects if the disk has not answered in time. */
export type LoadInTime = (load: () => Promise<void>) => Promise<void>;

/** A node's sliced reads. They share the time slice of its costly requests. */
export class SlicedReads {
  readonly #scheduler: StepRunner;
  readonly #memory: MemoryBudget;
  #count = 0;
  /** Resolves when the last slice that has asked for its turn has been copied. */
  #lastTurn: Promise<unknown> = Promise.resolve();

  constructor(scheduler: StepRunner, memory: MemoryBudget) {
    this.#scheduler = scheduler;
    this.#memory = memory;
  }

  /** Must be called in the event-loop iteration in which the handler ran. */
  async read(
    state: ShardState,
    long: LongRange,
    time: ReadTime,
    loadInTime: LoadInTime,
  ): Promise<ReadResult> {
    if (this.#count >= MAX_READS) return AS_LONG_COMMAND;
    const { clock } = state;
    const pinned = state.pinTree(long.tree, long.root);
    const slices = new Slices(pinned, long.root, long.range);
    const output = time.openSink ? new SinkOutput(time.openSink()) : new MemoryOutput(this.#memory);
    // The sender of a forwarded read stops waiting at the deadline, unless the read has become long.
    const giveUpAt = time.openSink
      ? Infinity
      : (clock.monotonic() + (time.deadline ?? Infinity)) / 2;
    this.#count++;
    let result = AS_LONG_COMMAND;
    try {
      while (clock.monotonic() < giveUpAt) {
        const slice = await this.#inTurn(() => long.resume(() => slices.next(long.sliceSteps)));
        if (slice === null) break;
        if (slice.kind === 'needs-time') return slice;
        const refusal = await output.add(slice.part);
        if (refusal !== null) return refusal;
        if (slices.isDone) {
          result = replied({ reply: output.reply });
          break;
        }
        await (slice.isCold ? slices.load(loadInTime) : yieldToEventLoop(clock));
      }
      return result;
    } finally {
      this.#count--;
      pinned.release();
      output.end(result.kind === 'reply');
    }
  }

  /**
   * Keeps at most one slice in the scheduler's queue. Otherwise a PING that arrives during 200 sliced
   * reads would wait for a slice of each, and admission control would take that delay for an overload.
   */
  #inTurn<T>(copy: () => T): Promise<T> {
    const turn = this.#lastTurn.then(() => this.#scheduler.runTimed(copy));
    // Keeping the slice itself would keep its memory until the next read.
    this.#lastTurn = turn.then(ignore, ignore);
    return turn;
  }
}

interface Slice {
  readonly kind: 'slice';
  readonly part: PackedReply;
  /** Whether the slice has ended at a cold page. */
  readonly isCold: boolean;
}

/** The progress of one read through its tree. */
class Slices {
  readonly #pinned: PinnedTree;
  readonly #root: TreeRoot;
  readonly #isReversed: boolean;
  readonly #copier: RangeCopier;
  /** The IDs of the pages that were loaded. They are read synchronously, so that every load makes progress. */
  readonly #loaded = new Set<number>();
  #coldPageId = 0;

  constructor(pinned: PinnedTree, root: TreeRoot, range: RangeReply) {
    this.#pinned = pinned;
    this.#root = root;
    this.#isReversed = range.reverse === true;
    this.#copier = new RangeCopier(range);
  }

  get isDone(): boolean {
    return this.#copier.isDone;
  }

  /** Returns null if the version of the tree is no longer complete. */
  next(maxSteps: number): Slice | null {
    let isCold = false;
    try {
      // A `Tree` keeps the pages that it has read, so each slice has its own.
      this.#copier.copy(new Tree(this.#root, (ref) => this.#page(ref)), maxSteps);
    } catch (thrown) {
      if (thrown === PAGE_IS_GONE) return null;
      if (thrown !== PAGE_IS_COLD) throw thrown;
      isCold = true;
    }
    return { kind: 'slice', part: this.#copier.take(), isCold };
  }

  /** Loads the page at which the last slice has ended, and the known ones that follow it. */
  async load(loadInTime: LoadInTime): Promise<void> {
    const { count, bytes, page } = this.#root;
    const { start, end } = this.#copier;
    const length = Math.min(end - start, Math.ceil((READ_AHEAD_BYTES * count) / (bytes + count)));
    const first = this.#isReversed ? end - length : start;
    const ids = new Set([this.#coldPageId]);
    visitRange(page, first, first + length, (ref) => {
      const found = this.#pinned.find(ref, 'memory');
      if (found === undefined) ids.add(ref.id);
      return found ?? null;
    });
    await loadInTime(() => this.#pinned.warm([...ids]));
    for (const id of ids) this.#loaded.add(id);
  }

  #page(ref: PageRef): Page {
    const page = this.#pinned.find(ref, this.#loaded.has(ref.id) ? 'disk' : 'no-wait');
    if (page === null) throw PAGE_IS_GONE;
    if (page !== undefined) return page;
    this.#coldPageId = ref.id;
    throw PAGE_IS_COLD;
  }
}

/** Where the parts of a reply go. */
interface Output {
  /** Stands for the parts so far. */
  readonly reply: PackedReply | ReplySink;
  /** Returns null, or the outcome of the read if there is no room. */
  add(part: PackedReply): Promise<ReadResult | null> | ReadResult | null;
  /** @param isComplete - If false, the parts are discarded. */
  end(isComplete: boolean): void;
}

class SinkOutput implements Output {
  readonly reply: ReplySink;

  constructor(sink: ReplySink) {
    this.reply = sink;
  }

  /** A long command would meet the same limit, or find its client gone. */
  async add(part: PackedReply): Promise<ReadResult | null> {
    try {
      await this.reply.write(part);
      return null;
    } catch (thrown) {
      const { code, message } = toRkvError(thrown);
      return { kind: 'refused', code, message };
    }
  }

  end(isComplete: boolean): void {
    if (!isComplete) this.reply.close();
  }
}

class MemoryOutput implements Output {
  readonly #memory: MemoryBudget;
  readonly #parts: PackedReply[] = [];
  #bytes = 0;

  constructor(memory: MemoryBudget) {
    this.#memory = memory;
  }

  get reply(): PackedReply {
    return joinPacked(this.#parts);
  }

  add(part: PackedReply): ReadResult | null {
    const bytes = replyBytes(part);
    const fits = this.#bytes + bytes <= MAX_REPLY_BYTES;
    if (!fits || !this.#memory.tryReserve('longCommands', bytes)) return AS_LONG_COMMAND;
    this.#bytes += bytes;
    this.#parts.push(part);
    return null;
  }

  /** The transport or the client's connection accounts for a complete reply. */
  end(): void {
    this.#memory.charge('longCommands', -this.#bytes);
  }
}
