/**
 * Decides what to load when a run has missed a record. Each miss costs a disk read and another run, so
 * it also loads what the request is likely to miss next. A request that keeps missing becomes a long
 * command, which waits for data without starting over, and is not bound by the request timeout.
 *
 * @see docs/internals/storage.md#cold-data
 */

import { yieldToEventLoop } from '../../common/clock.js';
import { SLICE_MS, TimeSlice } from '../../common/steps.js';
import type {
  KeyRef,
  PageAddress,
  PrefetchRequest,
  ShardState,
} from '../../storage/store/types.js';
import { isRequest, type ShardWork } from '../operation.js';
import { type CommandRequest, commandsOf, declaredKeys } from '../request.js';
import { Loader, type PageWalk } from './loader.js';

/** A request becomes long after this many misses. */
const MAX_MISSES = 256;
/** A request becomes long after loading for this time, which leaves time within a transaction's lease. */
const MAX_LOADING_MS = 1000;
/** A request for fewer records never becomes long: it waits for a busy disk, and a worker would too. */
const MIN_RECORDS_OF_LONG_COMMAND = 16;
/** How many declared keys are loaded between two checks of the time. */
const KEYS_PER_SLICE = 128;
const CONCURRENT_DRY_RUNS = 8;
/** Enough for a few lookups in a tree. */
const MAX_MISSES_PER_DRY_RUN = 8;

type Need = NonNullable<PrefetchRequest['need']>;

/** Runs a command and discards its outcome. Returns the load for its first miss, if it has one. */
type DryRun = (command: CommandRequest) => Promise<void> | undefined;

function mayBecomeLong(work: ShardWork): boolean {
  if (isRequest(work)) return work.kind !== 'command' || !work.spec.isBounded;
  // After its locks and reads, an attempt may have committed, so its other operations must complete.
  return work.kind === 'read-keys' || (work.kind === 'lock' && !work.isLong);
}

/** The loads of one request or operation, across its runs. */
export class RequestLoader {
  readonly records: Loader;
  readonly #state: ShardState;
  readonly #work: ShardWork;
  readonly #mayBecomeLong: boolean;
  /** Monotonic milliseconds. */
  readonly #startedAt: number;
  #missCount = 0;
  #declaredKeyCount = 0;
  /** What has been loaded for the declared keys. */
  #declaredNeed: Need | null = null;
  #hasLoadedAhead = false;

  constructor(state: ShardState, work: ShardWork, records = new Loader(state)) {
    this.records = records;
    this.#state = state;
    this.#work = work;
    this.#mayBecomeLong = mayBecomeLong(work);
    this.#startedAt = state.clock.monotonic();
  }

  /** Counts a miss. Returns false if the work should become a long command instead of loading. */
  admitMiss(): boolean {
    this.#missCount++;
    return !this.#isOverBudget;
  }

  get #isOverBudget(): boolean {
    if (!this.#mayBecomeLong) return false;
    if (this.#missCount + this.#declaredKeyCount < MIN_RECORDS_OF_LONG_COMMAND) return false;
    const elapsedMs = this.#state.clock.monotonic() - this.#startedAt;
    return this.#missCount > MAX_MISSES || elapsedMs > MAX_LOADING_MS;
  }

  /** Loads a key that a run has missed, along with the work's `declared` keys. */
  async loadKey(ref: KeyRef, need: Need, declared: readonly KeyRef[]): Promise<void> {
    const loading = this.records.loadKey(ref);
    // Most requests read the values of their keys, whereas an operation may only lock them.
    if (declared.length > 1)
      await this.#loadDeclaredKeys(declared, isRequest(this.#work) ? 'value' : need);
    await loading;
  }

  /** Loads a page that a run has missed, those that its scan reads next, and those of other commands. */
  async loadPage(page: PageAddress, readAhead: PageWalk, dryRun: DryRun): Promise<void> {
    const loads = [this.records.loadPages([page]), this.records.loadWalk(readAhead)];
    if (this.#work.kind === 'group' || this.#work.kind === 'batch')
      loads.push(this.loadAhead(dryRun));
    await Promise.all(loads);
  }

  /** Loads a request's declared keys and the pages of its commands, unless an earlier call has. */
  async loadAhead(dryRun: DryRun): Promise<void> {
    if (this.#hasLoadedAhead || !isRequest(this.#work)) return;
    this.#hasLoadedAhead = true;
    await this.#loadDeclaredKeys(declaredKeys(this.#work), 'value');
    await this.#loadPagesOfCommands(commandsOf(this.#work), dryRun);
  }

  /** Loads the keys that the work names, unless an earlier call has. */
  async #loadDeclaredKeys(keys: readonly KeyRef[], need: Need): Promise<void> {
    if (this.#declaredNeed === need || this.#declaredNeed === 'value') return;
    this.#declaredNeed = need;
    const state = this.#state;
    for (let at = 0; at < keys.length && !this.#isOverBudget && !state.detached;) {
      const slice = keys.slice(at, at + KEYS_PER_SLICE).map((ref) => ({ need, ...ref }));
      at += slice.length;
      this.#declaredKeyCount += slice.length;
      await (state.load(slice) ?? (at < keys.length ? yieldToEventLoop(state.clock) : undefined));
    }
  }

  /**
   * Loads the pages of the request's commands concurrently, by running each on its own. A real run
   * would find them one at a time. Scripts are skipped, since running them twice costs too much.
   */
  async #loadPagesOfCommands(commands: Generator<CommandRequest>, dryRun: DryRun): Promise<void> {
    const state = this.#state;
    const hasPages = (ref: KeyRef): boolean => state.cachedMeta(ref)?.tree?.hasPages === true;
    const slice = new TimeSlice(state.clock, SLICE_MS.storeReads);
    const runCommands = async (): Promise<void> => {
      for (const command of commands) {
        if (slice.isSpent) {
          await yieldToEventLoop(state.clock);
          slice.restart();
        }
        if (state.detached || this.#isOverBudget) return;
        if (command.spec.hasUndeclaredKeys || !declaredKeys(command).some(hasPages)) continue;
        for (let misses = 0; misses < MAX_MISSES_PER_DRY_RUN && !state.detached; misses++) {
          const loading = dryRun(command);
          if (loading === undefined) break;
          await loading;
        }
      }
    };
    await Promise.all(Array.from({ length: CONCURRENT_DRY_RUNS }, runCommands));
  }
}
