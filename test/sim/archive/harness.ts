/** Runs real archivers and a bank against a simulated cluster, and checks the archive. */
import { tmpdir } from 'node:os';
import { expect } from 'vitest';
import { decodeBatches } from '../../../src/cluster/backup/change-record.js';
import { Archive, type ChainFiles } from '../../../src/tools/archive/archive.js';
import { Archiver } from '../../../src/tools/archive/archiver.js';
import { isPresent, readOutlines } from '../../../src/tools/archive/chain-outline.js';
import type { ArchiverOptions } from '../../../src/tools/archive/context.js';
import type { ArchiverEvent } from '../../../src/tools/archive/events.js';
import { findPoint, type PointTarget } from '../../../src/tools/archive/find-point.js';
import { formatPointId } from '../../../src/tools/archive/point-id.js';
import { readItems } from '../../../src/tools/archive/segment.js';
import { MemoryDestination } from '../../tools/archive/memory-destination.js';
import { openCluster, settle } from '../recovery/harness.js';
import { command } from '../scenarios/client.js';
import type { Scenario, ScenarioOptions } from '../scenarios/scenario.js';
import { buildExec } from '../workload/operation.js';
import { ArchiveClient } from './client.js';
import { ReplayModel } from './model.js';
import { waitForRealIo } from './real-io.js';

/** One in each quarter of the buckets, in order. Their balances total zero. */
export const ACCOUNTS = ['b', 'c', 'd', 'a'];

const DAY_MS = 86_400_000;
const TRANSFER_MS = 400;
const OPTIONS: ArchiverOptions = {
  intervalMs: 1000,
  fullEveryMs: DAY_MS,
  retainMs: DAY_MS,
  verifyEveryMs: DAY_MS,
  spoolDirectory: tmpdir(),
  spoolBytes: 1 << 30,
  timeoutMs: 15_000,
};

/** Most of these change a key in place, so a lost or repeated one shows in the end. */
const SIDE_WRITES = [
  'rpush list #',
  'hset hash f# #',
  'zadd zset -# m#',
  'sadd set #',
  'xadd stream * f #',
  'append text #',
  'setbit bitmap #000 1',
  'set temporary# # px 700',
  'copy list copy replace',
];

type PointCheck = (model: ReplayModel, id: string) => void;

export const checkTotal: PointCheck = (model, id) => {
  const total = model.numbers(ACCOUNTS).reduce((sum, balance) => sum + balance);
  expect(total, `the total at ${id}`).toBe(0);
};

export class ArchiveHarness {
  readonly scenario: Scenario;
  readonly destination: MemoryDestination;
  readonly archive: Archive;
  readonly events: ArchiverEvent[] = [];
  /** The one that `verify` stops. */
  archiver: ReturnType<ArchiveHarness['startArchiver']>;
  isBankOpen = true;
  #transfers = 0;

  private constructor(
    scenario: Scenario,
    destination: MemoryDestination,
    archive: Archive,
    options: Partial<ArchiverOptions>,
  ) {
    this.scenario = scenario;
    this.destination = destination;
    this.archive = archive;
    this.archiver = this.startArchiver(options);
    this.#runBank();
  }

  /** Resolves once the first chain can be restored. The archiver calls node 1 at first. */
  static async open(
    shards: number,
    config: ScenarioOptions = {},
    options: Partial<ArchiverOptions> = {},
  ) {
    const scenario = await openCluster({
      rewritesHistory: false,
      spreadLeaders: true,
      ...config,
      options: { shards, pageBytes: 64, ...config.options },
    });
    waitForRealIo(scenario.cluster);
    await scenario.execute(command('mset', 'a', '100', 'b', '-100'));
    const destination = new MemoryDestination();
    const { cluster } = await scenario.administer((admin) => admin.status(1000), 1);
    const archive = await Archive.openFor(destination, {
      clusterId: cluster.id,
      clusterName: 'sim',
    });
    const harness = new ArchiveHarness(scenario, destination, archive, options);
    await harness.nextPoint();
    return harness;
  }

  startArchiver(overrides: Partial<ArchiverOptions> = {}) {
    const client = new ArchiveClient(this.scenario.cluster);
    const controller = new AbortController();
    const result = new Archiver({
      admin: client,
      archive: this.archive,
      clock: client.process,
      options: { ...OPTIONS, ...overrides },
      onEvent: (event) => this.events.push(event),
    }).run(controller.signal);
    // A failure is thrown by `end`.
    result.catch(() => undefined);
    const end = () => settle(this.scenario, result);
    const stop = () => {
      controller.abort();
      return end();
    };
    return { client, end, stop };
  }

  messages(kind: ArchiverEvent['event']): string[] {
    return this.events.filter(({ event }) => event === kind).map(({ message }) => message);
  }

  /** The kinds of the findings in `rkv status` that concern the archive. */
  async findings(): Promise<string[]> {
    const { findings = [] } = await this.scenario.administer((admin) => admin.status(1000), 1);
    return findings.map(({ kind }) => kind).filter((kind) => kind.startsWith('archive'));
  }

  /** The age of the last restorable point, as the cluster knows it. */
  get pointAgeMs(): number {
    const { process, lastPointAt } = this.archiver.client;
    return process.wall() - lastPointAt;
  }

  /** Waits until a point from after the call can be restored. */
  nextPoint(timeoutMs?: number): Promise<void> {
    const { timeline } = this.scenario.cluster;
    const calledAt = timeline.now;
    const isNew = () => this.pointAgeMs < timeline.now - calledAt;
    return this.scenario.until('there is a new point', isNew, timeoutMs);
  }

  /**
   * Stops the bank and the archiver. Checks every point of every chain, and that the latest equals a
   * new backup.
   */
  async verify({
    gaps = 0,
    chains = gaps + 1,
    check = checkTotal,
  }: {
    gaps?: number;
    chains?: number;
    check?: PointCheck;
  } = {}) {
    const { scenario, archive } = this;
    await this.nextPoint();
    await this.closeBank();
    const last = await this.archiver.stop();
    expect(this.messages('gap')).toHaveLength(gaps);
    expect(await findPoint(archive, { kind: 'latest' })).toMatchObject(last!);
    const models = await this.replayAll(check);
    expect(models).toHaveLength(chains);
    const client = new ArchiveClient(scenario.cluster);
    const opened = await settle(scenario, client.archive.openBackup(OPTIONS.timeoutMs));
    const backup = await settle(scenario, ReplayModel.read(client, opened!));
    expect(models[0]!.differences(backup!)).toEqual([]);
  }

  /** Checks every point of every chain. Returns the last state of each, newest first. */
  async replayAll(check: PointCheck): Promise<ReplayModel[]> {
    const models: ReplayModel[] = [];
    for (const { files } of (await readOutlines(this.archive)).filter(isPresent))
      if (files.fullBytes !== null) models.push(await this.#replay(files, check));
    return models;
  }

  /** Returns the number in a key at the point that a restore would choose. Throws like `findPoint`. */
  async restoredNumber(key: string, target: PointTarget): Promise<number> {
    const point = await findPoint(this.archive, target);
    let found = Number.NaN;
    await this.#replay(point, (model, id) => {
      if (id === formatPointId(point)) found = model.numbers([key])[0]!;
    });
    return found;
  }

  /** Waits for the last transfers, and for the temporary keys to be purged. */
  async closeBank(): Promise<void> {
    this.isBankOpen = false;
    await this.scenario.advance(2500);
  }

  async #replay(
    { chain, segments }: Pick<ChainFiles, 'chain' | 'segments'>,
    check: PointCheck,
  ): Promise<ReplayModel> {
    const model = new ReplayModel();
    await this.archive.readFull(chain, async (reader) => {
      for await (const chunk of reader.chunks()) model.load(chunk);
    });
    let index = 0;
    const checkPoint = () => check(model, formatPointId({ chain, index }));
    checkPoint();
    for await (const segment of this.archive.segments(chain, segments)) {
      for (const item of await readItems(segment)) {
        for (const batch of item.kind === 'mark' ? [null] : decodeBatches(item.record)) {
          index++;
          if (batch !== null) model.apply(batch);
          if (batch === null || batch.endsAtPoint) checkPoint();
        }
      }
    }
    return model;
  }

  #runBank(): void {
    const { scenario } = this;
    const { nodes, rng, timeline } = scenario.cluster;
    timeline.after(rng.below(2 * TRANSFER_MS), null, 'transfer', () => this.#runBank());
    if (!this.isBankOpen) return;
    const amount = String(++this.#transfers);
    const transfer = ['incrby', 'decrby'].map((name) => command(name, rng.pick(ACCOUNTS), amount));
    scenario.send(buildExec(transfer), rng.pick(nodes));
    const [name, ...args] = rng.pick(SIDE_WRITES).replaceAll('#', amount).split(' ');
    scenario.send(command(name!, ...args), rng.pick(nodes));
  }
}
