/** Verifies chains for the archiver: at a bounded rate, and without mistaking one bad read for damage. */

import { type Clock, sleep } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { Archive, ChainDamage, ChainFiles } from './archive.js';
import { isPresent } from './chain-outline.js';
import { type ChainVerdict, describeDamage, verifyChain } from './verify.js';

/** Leaves most of the archiver's CPU and link to the changes. */
export const SCRUB_BYTES_PER_SECOND = 16 * 1024 * 1024;
/** The segments of an idle cluster are tiny, but each costs a request. */
export const SCRUB_SEGMENTS_PER_SECOND = 50;
const MIN_SLEEP_MS = 100;
const CONFIRM_DELAY_MS = 2000;

export interface ScrubResult {
  /** Null unless two reads have found the same damage. */
  readonly damage: ChainDamage | null;
  /** Whether the chain can stand in for older ones. */
  readonly isSound: boolean;
}

export class Scrubber {
  readonly #archive: Archive;
  readonly #clock: Clock;
  /** When the reads so far have been paid for, on the monotonic clock. */
  #paidAt = 0;
  #isStopped = false;

  constructor({ archive, clock }: { archive: Archive; clock: Clock }) {
    this.#archive = archive;
    this.#clock = clock;
  }

  /**
   * Reads a chain's full backup and segments. Concurrent calls share the rate.
   *
   * @throws {RkvError} If the destination fails, or returns different data for the same object. That
   *   says nothing about the chain. `CANCELLED` after `stop`.
   */
  async scrub(files: Pick<ChainFiles, 'chain' | 'segments'>): Promise<ScrubResult> {
    const first = await this.#verify(files);
    if (first.damage === null) return { damage: null, isSound: !first.isIncomplete };
    await sleep(this.#clock, CONFIRM_DELAY_MS);
    const { damage, good, goodSegments, isIncomplete } = await this.#verify(files);
    if (damage === null) return { damage: null, isSound: !isIncomplete };
    if (damage.message !== first.damage.message)
      throw new RkvError('STORAGE_FAILED', `two reads gave different results: ${damage.message}`);
    // The chain may have been pruned in the meantime.
    if (!isPresent({ files: await this.#archive.files(files.chain) }))
      return { damage: null, isSound: false };
    const message = describeDamage(files.chain, damage, good);
    return { damage: { message, goodSegments }, isSound: false };
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #verify(files: Pick<ChainFiles, 'chain' | 'segments'>): Promise<ChainVerdict> {
    try {
      return await verifyChain(this.#archive, files, (bytes, part) => this.#pace(bytes, part));
    } catch (thrown) {
      // A full backup's format number precedes its checksum, so damage there reads as an unknown format.
      if (!(thrown instanceof RkvError) || !thrown.message.includes('has backup format'))
        throw thrown;
      return { damage: thrown, good: null, goodSegments: 0, isIncomplete: false };
    }
  }

  async #pace(bytes: number, part: 'full' | 'segment'): Promise<void> {
    const requestSeconds = part === 'segment' ? 1 / SCRUB_SEGMENTS_PER_SECOND : 0;
    const costMs = 1000 * Math.max(bytes / SCRUB_BYTES_PER_SECOND, requestSeconds);
    const now = this.#clock.monotonic();
    this.#paidAt = Math.max(this.#paidAt, now) + costMs;
    if (this.#paidAt - now >= MIN_SLEEP_MS) await sleep(this.#clock, this.#paidAt - now);
    if (this.#isStopped) throw new RkvError('CANCELLED', 'the archiver is stopping');
  }
}
