/**
 * Follows the change feed during a random seed. The bank's total must be right at every point, and
 * replaying the feed from one backup to the next must give exactly the contents of the second.
 */
import type { FeedVersion, Mark } from '../../../src/api/archive.js';
import { decodeBatches, readRecords } from '../../../src/cluster/backup/change-record.js';
import { Position } from '../../../src/cluster/backup/position.js';
import { sleep } from '../../../src/common/clock.js';
import { RkvError } from '../../../src/common/errors.js';
import type { Cluster } from '../cluster.js';
import { assertInvariant } from '../invariants/invariant.js';
import { ONE_SHARD_OFFSET, seedKind } from '../plan.js';
import { ACCOUNTS, checkBalances } from '../workload/bank.js';
import type { Rng } from '../world/rng.js';
import { ArchiveClient } from './client.js';
import { ReplayModel } from './model.js';

const INVARIANT = 'change feed';
const TIMEOUT_MS = 1500;
const PAUSE_MS = 250;
const MAX_POLL_MS = 400;
/** The fixed seeds and the searches for mutants are below this offset, and depend on exact timing. */
const FIRST_OFFSET = 100_000;

export const followsFeed = (seed: number): boolean =>
  seedKind(seed) !== 'latency' && seed % ONE_SHARD_OFFSET >= FIRST_OFFSET && seed % 4 === 2;

interface Chain {
  readonly model: ReplayModel;
  readonly position: Position;
  /** See `ReadChangesRequest.afterTime`. */
  time: number;
  /** The mark to read up to, with its contents if it is a backup. */
  target: { readonly mark: Mark; readonly backup: ReplayModel | null } | null;
}

export class FeedFollower {
  readonly #cluster: Cluster;
  readonly #rng: Rng;
  readonly #client: ArchiveClient;
  #version: FeedVersion | undefined;
  #chain: Chain | null = null;
  #isFinishing = false;

  constructor(cluster: Cluster, rng: Rng) {
    this.#cluster = cluster;
    this.#rng = rng;
    this.#client = new ArchiveClient(cluster);
  }

  start(): void {
    this.#run().catch((error: unknown) => this.#cluster.timeline.onThrow(null, error));
  }

  /** Stops after one more comparison with a backup. */
  finish(): void {
    this.#isFinishing = true;
  }

  async #run(): Promise<void> {
    while (!this.#isFinishing || this.#chain !== null) {
      await sleep(this.#client.process, this.#rng.below(MAX_POLL_MS));
      this.#client.gateway = this.#rng.below(this.#cluster.nodes.length);
      await this.#step().catch((error: unknown) => {
        if (!(error instanceof RkvError)) throw error;
      });
    }
  }

  async #step(): Promise<void> {
    const { archive } = this.#client;
    this.#version ??= await archive.renew({ owner: 'follower', release: false }, TIMEOUT_MS);
    if (this.#chain === null) {
      const { mark, backup } = await this.#backUp();
      const time = mark.manifest.createdAt - mark.manifest.wallOffsetMs;
      this.#chain = { model: backup, time, position: new Position(mark.position), target: null };
    }
    const chain = this.#chain;
    const roll = this.#rng.below(20);
    if (roll === 0 || this.#isFinishing) chain.target ??= await this.#backUp();
    else if (roll < 4)
      chain.target ??= { mark: await archive.mark(PAUSE_MS, TIMEOUT_MS), backup: null };
    await this.#read(chain, this.#version);
    this.#checkTarget(chain);
  }

  async #backUp() {
    const mark = await this.#client.archive.openBackup(TIMEOUT_MS);
    return { mark, backup: await ReplayModel.read(this.#client, mark) };
  }

  async #read(chain: Chain, version: FeedVersion): Promise<void> {
    const { model, position, target, time: afterTime } = chain;
    const after = position.toRanges();
    const request = {
      version,
      after,
      afterTime,
      until: target?.mark.position ?? [],
      archived: after,
    };
    const { records, gap } = await this.#client.archive.read(request, TIMEOUT_MS);
    for (const record of readRecords(records)) {
      assertInvariant(INVARIANT, position.advance(record), () => 'a record is out of order');
      chain.time = Math.max(chain.time, record.time);
      for (const batch of decodeBatches(record)) {
        model.apply(batch);
        if (batch.endsAtPoint) this.#checkPoint(model);
      }
    }
    if (gap !== 'certain') return;
    this.#cluster.coverage.hit('feed: gap');
    this.#chain = null;
  }

  #checkTarget(chain: Chain): void {
    const { model, position, target } = chain;
    if (target === null) return;
    const end = new Position(target.mark.position);
    assertInvariant(INVARIANT, end.hasReached(position), () => 'the feed is ahead of a later mark');
    if (!position.hasReached(end)) return;
    chain.target = null;
    this.#checkPoint(model);
    if (target.backup === null) return;
    const keys = model.differences(target.backup);
    assertInvariant(INVARIANT, keys.length === 0, () => `a backup differs in the keys ${keys}`);
    this.#cluster.coverage.hit('feed: compared with a backup');
    if (this.#isFinishing) this.#chain = null;
  }

  #checkPoint(model: ReplayModel): void {
    const problem = checkBalances(model.numbers(ACCOUNTS));
    assertInvariant(INVARIANT, problem === null, () => `at a point, ${problem}`);
    this.#cluster.coverage.hit('feed: point');
  }
}
