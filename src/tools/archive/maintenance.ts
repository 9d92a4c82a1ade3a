/**
 * The archiver's background work on what it has stored: it verifies the current chain, prunes old
 * ones, and tells the cluster of damage and forks.
 *
 * @see docs/internals/archive.md#verification
 */
import { MAX_DAMAGE_LENGTH } from '../../api/archive.js';
import { Backoff } from '../../common/backoff.js';
import { toRkvError } from '../../common/errors.js';
import { type ChainDamage, type ChainFiles, missingFull } from './archive.js';
import { type ChainOutline, outlineArchive } from './chain-outline.js';
import type { ArchiverContext } from './context.js';
import type { ArchiverEvent } from './events.js';
import { describeFork, FORK_REMEDY, findForks, forksOf } from './forks.js';
import type { Lease } from './lease.js';
import { pruneChains } from './retention.js';
import { Scrubber } from './scrubber.js';

/** The archiver's side. */
interface ChainOwner {
  /** The newest chain that has its full backup and receives changes, or null if there is none. */
  currentChain(): number | null;
  /** The chain may be any of the archive's. */
  onDamage(chain: number): void;
}

interface Job {
  dueAt: number;
  isRunning: boolean;
}

const SURVEY_MS = 10 * 60_000;
/** A failed verification starts over, so a destination that keeps failing must not be read in a loop. */
const VERIFY_RETRY = new Backoff(60_000, Infinity);

function missingFiles({ chain, fullBytes, firstMissing }: ChainFiles): ChainDamage | null {
  if (fullBytes === null) return { message: missingFull(chain).message, goodSegments: 0 };
  if (firstMissing === null) return null;
  const message = `segment ${firstMissing} of chain ${chain} is missing`;
  return { message, goodSegments: firstMissing };
}

export class Maintenance {
  readonly #context: ArchiverContext;
  readonly #lease: Lease;
  readonly #owner: ChainOwner;
  readonly #scrubber: Scrubber;
  readonly #survey: Job = { dueAt: 0, isRunning: false };
  readonly #verification: Job = { dueAt: 0, isRunning: false };
  /** The chain that the previous archiver left, until it has been verified. */
  #inherited: number | null = null;
  #failedVerifications = 0;
  /** Damage that has no marker at the destination yet, by chain. */
  readonly #unmarked = new Map<number, ChainDamage>();
  #isStopped = false;

  constructor(context: ArchiverContext, lease: Lease, owner: ChainOwner) {
    this.#context = context;
    this.#lease = lease;
    this.#owner = owner;
    this.#scrubber = new Scrubber(context);
  }

  /** Makes this chain the first to be verified. */
  inherit(chain: number): void {
    this.#inherited = chain;
  }

  /** Starts the work that is due, and does not wait for it. */
  startDueWork(): void {
    void this.#runIfDue(this.#survey, () => this.#surveyAndPrune());
    void this.#runIfDue(this.#verification, () => this.#verifyCurrentChain());
  }

  /** Call when a new chain may replace old ones. */
  surveySoon(): void {
    this.#survey.dueAt = 0;
  }

  stop(): void {
    this.#isStopped = true;
    this.#scrubber.stop();
  }

  async #runIfDue(job: Job, run: () => Promise<void>): Promise<void> {
    if (job.isRunning || this.#context.clock.monotonic() < job.dueAt) return;
    job.isRunning = true;
    await run();
    job.isRunning = false;
  }

  async #verifyCurrentChain(): Promise<void> {
    const { archive, clock, options } = this.#context;
    const chain = this.#inherited ?? this.#owner.currentChain();
    let delayMs = options.verifyEveryMs;
    try {
      if (chain !== null && (await this.#isSound(await archive.files(chain))))
        this.#emit('info', 'verified', `verified chain ${chain}`);
      this.#inherited = null;
      this.#failedVerifications = 0;
    } catch (thrown) {
      delayMs = Math.min(delayMs, VERIFY_RETRY.delayMs(this.#failedVerifications++));
      const reason = toRkvError(thrown).message;
      this.#emit('warning', 'failing', `cannot verify chain ${chain}, retrying: ${reason}`);
    }
    this.#verification.dueAt = clock.monotonic() + delayMs;
  }

  /** Verifies a chain and reports its damage, unless that is known already. */
  async #isSound(files: ChainFiles): Promise<boolean> {
    if (files.isMarkedDamaged || this.#unmarked.has(files.chain)) return false;
    const { damage, isSound } = await this.#scrubber.scrub(files);
    if (damage !== null) this.#onDamage(files.chain, damage);
    return isSound;
  }

  #onDamage(chain: number, damage: ChainDamage): void {
    this.#unmarked.set(chain, damage);
    this.#lease.damage = damage.message.slice(0, MAX_DAMAGE_LENGTH);
    this.#emit('warning', 'damaged', damage.message);
    this.#owner.onDamage(chain);
    this.surveySoon();
  }

  async #surveyAndPrune(): Promise<void> {
    const { archive, clock, options } = this.#context;
    this.#survey.dueAt = clock.monotonic() + SURVEY_MS;
    try {
      await this.#checkCurrentFiles();
      for (const [chain, damage] of this.#unmarked) {
        await archive.markDamaged(chain, damage);
        this.#unmarked.delete(chain);
      }
      const outline = await outlineArchive(archive);
      const outlines = this.#withoutRivals(outline.outlines);
      await this.#reportDamage(outlines);
      const isSound = (files: ChainFiles) => this.#isSound(files);
      const rules = { retainMs: options.retainMs, now: clock.wall(), isSound };
      for await (const chain of pruneChains(archive, { ...outline, outlines }, rules)) {
        this.#emit('info', 'pruned', `deleted chain ${chain}, which is no longer needed`);
        // The status must forget the chain's damage.
        if (this.#lease.damage) this.surveySoon();
      }
    } catch (thrown) {
      this.#emit('warning', 'failing', `cannot prune: ${toRkvError(thrown).message}`);
    }
  }

  /** A listing is much cheaper than a verification, so deleted files are noticed sooner. */
  async #checkCurrentFiles(): Promise<void> {
    const { archive } = this.#context;
    const chain = this.#owner.currentChain();
    if (chain === null || missingFiles(await archive.files(chain)) === null) return;
    // A listing of a directory can skip a file that is created meanwhile.
    const damage = missingFiles(await archive.files(chain));
    if (damage === null || this.#owner.currentChain() !== chain) return;
    this.#onDamage(chain, damage);
    await archive.initialize();
  }

  /** Reports any fork. Another copy's chains are not this archiver's to delete, and replace none of its own. */
  #withoutRivals(outlines: readonly ChainOutline[]): ChainOutline[] {
    const { feed } = this.#lease.version;
    const forks = forksOf(findForks(outlines), feed);
    this.#lease.isForked = forks.length > 0;
    for (const fork of forks)
      this.#emit('warning', 'forked', `${describeFork(fork)}; ${FORK_REMEDY}`);
    const rivals = forks.flat().filter((branch) => branch.feed !== feed);
    const theirs = new Set<ChainOutline>(rivals.flatMap(({ chains }) => chains));
    return outlines.filter((outline) => !theirs.has(outline));
  }

  /** The status shows the newest damage for as long as its marker exists. */
  async #reportDamage(outlines: readonly ChainOutline[]): Promise<void> {
    const marked = outlines.find(({ files }) => files.isMarkedDamaged && !files.isPruned);
    const damage = marked && (await this.#context.archive.readDamage(marked.files.chain));
    if (this.#unmarked.size === 0)
      this.#lease.damage = damage?.message.slice(0, MAX_DAMAGE_LENGTH) ?? '';
  }

  #emit(level: ArchiverEvent['level'], event: ArchiverEvent['event'], message: string): void {
    if (!this.#isStopped) this.#context.onEvent({ level, event, message });
  }
}
