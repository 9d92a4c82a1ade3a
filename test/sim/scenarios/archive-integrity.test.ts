/** A restore gives the data that was asked for, or refuses: despite wrong clocks, copied nodes and damage. */
import { describe, expect, it, vi } from 'vitest';
import { ARCHIVE_LEASE_MS } from '../../../src/api/archive.js';
import { RkvError } from '../../../src/common/errors.js';
import type { ArchiverOptions } from '../../../src/tools/archive/context.js';
import { findPoint, type PointTarget } from '../../../src/tools/archive/find-point.js';
import { listArchive } from '../../../src/tools/archive/listing.js';
import { WATCH_MS } from '../../../src/tools/archive/location-claim.js';
import { parsePointId } from '../../../src/tools/archive/point-id.js';
import { SCRUB_SEGMENTS_PER_SECOND } from '../../../src/tools/archive/scrubber.js';
import { fullName, segmentName } from '../../tools/archive/test-archive.js';
import { ArchiveHarness } from '../archive/harness.js';
import { SCENARIO_TIMEOUT_MS } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const MONTH_MS = 30 * 86_400_000;
const LATEST: PointTarget = { kind: 'latest' };

/** A single node, whose only writes are the test's. */
async function open(options: Partial<ArchiverOptions> = {}, shards = 1) {
  const config = { nodes: 1, replicas: 1, rewritesHistory: true };
  const h = await ArchiveHarness.open(shards, config, options);
  await h.closeBank();
  return { h, s: h.scenario };
}

/** Sets the key `version`, and returns a time at which the node had it. */
async function write({ scenario: s }: ArchiveHarness, version: number): Promise<PointTarget> {
  await s.set('version', String(version));
  await s.advance(1500);
  const time = s.node(1).running!.process.wall();
  await s.advance(500);
  return { kind: 'time', time };
}

const restored = (h: ArchiveHarness, target: PointTarget) => h.restoredNumber('version', target);

/** Expects a refusal, and returns the version at each point that it offers. */
async function offered(h: ArchiveHarness, target: PointTarget, reason: string): Promise<number[]> {
  const { message } = await findPoint(h.archive, target).then(
    () => ({ message: 'accepted' }),
    (error: RkvError) => error,
  );
  expect(message).toContain(reason);
  const ids = message.match(/c\d+p\d+/g)!;
  return Promise.all(ids.map((id) => restored(h, { kind: 'id', ...parsePointId(id)! })));
}

const untilLogged = (h: ArchiveHarness, kind: Parameters<typeof h.messages>[0], count = 1) =>
  h.scenario.until(`${kind} is logged`, () => h.messages(kind).length >= count, 90_000);

describe('a clock that is briefly wrong neither hides nor deletes history', () => {
  const cases = [-1, 1].flatMap((months) => [
    { months, where: 'the node', atBoot: false },
    { months, where: 'the archiver', atBoot: false },
    { months, where: 'both', atBoot: false },
    { months, where: 'both', atBoot: true },
  ]);

  it.each(cases)('by $months month, on $where, at boot: $atBoot', async (wrong) => {
    // Several chains exist before the jump, and pruning follows each full backup.
    const options = { fullEveryMs: 8000 };
    const { h, s } = await open(options);
    const early = await write(h, 1);
    await untilLogged(h, 'full-backup', 2);
    const before = await write(h, 2);
    await write(h, 3);
    const shift = (ms: number): void => {
      if (wrong.where !== 'the archiver') s.node(1).hardwareClock.wallOffset += ms;
      if (wrong.where !== 'the node') h.archiver.client.process.hardwareClock.wallOffset += ms;
    };
    if (wrong.atBoot) {
      await h.archiver.stop();
      s.kill(1);
    }
    shift(wrong.months * MONTH_MS);
    if (wrong.atBoot) {
      await s.start(1);
      h.archiver = h.startArchiver(options);
    }
    await s.advance(25_000);
    shift(-wrong.months * MONTH_MS);
    await s.advance(15_000);
    const after = await write(h, 4);
    await write(h, 5);
    await h.archiver.stop();
    expect(h.messages('pruned')).toEqual([]);
    const targets = [early, before, after, LATEST];
    expect(await Promise.all(targets.map((target) => restored(h, target)))).toEqual([1, 2, 4, 5]);
  });

  it('and a time that the clock showed twice is refused', async () => {
    const { h, s } = await open();
    const first = await write(h, 1);
    await write(h, 2);
    await s.advance(15_000);
    s.node(1).hardwareClock.wallOffset -= 35_000;
    await s.advance(25_000);
    expect(await offered(h, first, 'ambiguous')).toEqual([1, 2]);
    await h.archiver.stop();
  });

  it('and a restart does not forget the full backup that the jump made due', async () => {
    const { h, s } = await open();
    h.destination.beforeWrite = (name) => {
      if (name.endsWith('full.rkvb')) throw new RkvError('UNREACHABLE', 'refused');
    };
    s.node(1).hardwareClock.wallOffset -= MONTH_MS;
    await untilLogged(h, 'chain-started', 2);
    await h.archiver.stop();
    h.destination.beforeWrite = () => undefined;
    expect(h.messages('full-backup')).toHaveLength(1);
    h.archiver = h.startArchiver();
    await s.until('there is a new chain', () => h.messages('full-backup').length > 1, 5000);
    await h.archiver.stop();
  });

  it('but chains that are really old are pruned, across a restart', async () => {
    const options = { fullEveryMs: 4000, retainMs: 10_000 };
    const { h, s } = await open(options);
    await s.advance(8000);
    await h.archiver.stop();
    expect(h.messages('pruned')).toEqual([]);
    h.archiver = h.startArchiver(options);
    await s.until('it prunes', () => h.messages('pruned').length > 0, 9000);
    await h.archiver.stop();
  });
});

it('an archiver that was down leaves a stretch without points, if keys changed', async () => {
  const { h, s } = await open({}, 2);
  await write(h, 1);
  await h.archiver.stop();
  await s.advance(10_000);
  const idle: PointTarget = { kind: 'time', time: s.node(1).running!.process.wall() };
  await s.advance(1000);
  const changed = await write(h, 2);
  await write(h, 3);
  h.archiver = h.startArchiver();
  await h.verify();
  expect(await restored(h, idle)).toBe(1);
  expect(await offered(h, changed, 'stretch without points')).toEqual([1, 3]);
  expect((await listArchive(h.archive)).chains[0]!.gaps).toMatchObject([{ isStretch: true }]);
});

// The simulated node plays production and its copy in turn, by switching between their volumes.
describe("a copy of a node's volume", () => {
  async function boot({ scenario: s }: ArchiveHarness, volume: Volume): Promise<void> {
    volume(s.cluster.groupIds);
    await s.start(1);
  }
  type Volume = ReturnType<ReturnType<ArchiveHarness['scenario']['node']>['snapshotDisk']>;

  it.each([
    { intervalMs: 1000, isFresh: false },
    { intervalMs: 600_000, isFresh: false },
    { intervalMs: 600_000, isFresh: true },
  ])('is refused each time, and production continues: %j', async ({ intervalMs, isFresh }) => {
    const { h, s } = await open({ intervalMs });
    await write(h, 1);
    const heartbeat = h.destination.objects.get('heartbeat');
    const copy = s.node(1).snapshotDisk();
    // The copy has to wait at least this long for the lease that it has inherited.
    await s.advance((2 * ARCHIVE_LEASE_MS) / 3);
    const { client } = h.archiver;
    client.nodes = [];
    await s.advance(1000);
    const production = s.node(1).snapshotDisk();
    const names = [...h.destination.objects.keys()];
    await boot(h, copy);
    await write(h, -1);
    // The archiver of a fresh copy starts before production has shown that it is ahead.
    let staleReads = isFresh ? 1 : 0;
    h.destination.beforeRead = (name) =>
      name === 'heartbeat' && staleReads-- > 0 ? heartbeat : undefined;
    for (let attempt = 0; attempt < 3; attempt++) {
      const refused = h.startArchiver({ intervalMs });
      await s.advance(ARCHIVE_LEASE_MS);
      await expect(refused.end()).rejects.toMatchObject({
        code: 'CONFLICT',
        message: expect.stringContaining('another copy'),
      });
    }
    expect([...h.destination.objects.keys()]).toEqual(names);
    await boot(h, production);
    client.nodes = s.cluster.nodes;
    client.gateway = 0;
    await write(h, 2);
    expect(await h.archiver.stop()).toMatchObject({ chain: 1 });
    expect(await restored(h, LATEST)).toBe(2);
  });

  it("is refused while production's archiver waits for its stopped node", async () => {
    const { h, s } = await open();
    await write(h, 1);
    const { client } = h.archiver;
    client.nodes = [];
    await s.advance(1000);
    const volume = s.node(1).snapshotDisk();
    await s.advance(ARCHIVE_LEASE_MS);
    await boot(h, volume);
    await write(h, -1);
    for (let attempt = 0; attempt < 2; attempt++) {
      const refused = h.startArchiver();
      await s.advance(ARCHIVE_LEASE_MS);
      expect(h.messages('resumed')).toEqual([]);
      await expect(refused.end()).rejects.toMatchObject({ code: 'CONFLICT' });
    }
    await boot(h, volume);
    client.nodes = s.cluster.nodes;
    client.gateway = 0;
    await write(h, 2);
    expect(await h.archiver.stop()).toMatchObject({ chain: 1 });
    expect(await restored(h, LATEST)).toBe(2);

    // An ordinary restart does not wait.
    h.archiver = h.startArchiver();
    await h.nextPoint(2000);
    await h.archiver.stop();
  });

  it('that finds the archive unused cannot lock production out, and restores refuse the fork', async () => {
    const { h, s } = await open();
    const copy = s.node(1).snapshotDisk();
    const beforeFork = await write(h, 1);
    await h.archiver.stop();
    const production = s.node(1).snapshotDisk();
    await boot(h, copy);
    const staging = h.startArchiver();
    await s.advance(WATCH_MS);
    await untilLogged(h, 'full-backup', 2);
    const duringFork = await write(h, -1);
    staging.client.nodes = [];

    await boot(h, production);
    h.archiver = h.startArchiver({ retainMs: 0 });
    await write(h, 2);
    expect(h.messages('resumed')).toEqual([expect.stringContaining('c1p')]);
    expect(await restored(h, beforeFork)).toBe(1);
    expect(await offered(h, LATEST, 'two copies')).toEqual([2, -1]);
    expect(await offered(h, duringFork, 'two copies')).toEqual([1, -1]);
    expect(await h.findings()).toEqual(['archive-forked']);
    expect(h.messages('pruned')).toEqual([]);

    // The remedy.
    staging.client.process.die('stopped');
    await h.destination.removeDirectory('chain-000002', 'head');
    expect(await restored(h, LATEST)).toBe(2);
    await h.archiver.stop();
    h.archiver = h.startArchiver();
    await write(h, 3);
    expect(await h.findings()).toEqual([]);
    await h.archiver.stop();
  });
});

it('a lost directory of the current chain shows until a restarted archiver has replaced it', async () => {
  const { h, s } = await open({ fullEveryMs: 3000 });
  await untilLogged(h, 'full-backup', 3);
  h.archiver.client.process.die('crashed');
  const lost = (await h.archive.chainNumbers()).at(-1)!;
  await h.destination.removeDirectory(`chain-00000${lost}`, 'head');
  const refusal = { code: 'CORRUPT', message: expect.stringContaining(`${lost} is missing`) };
  await expect(findPoint(h.archive, LATEST)).rejects.toMatchObject(refusal);

  h.destination.beforeWrite = (name) =>
    name.endsWith('full.rkvb') && Promise.reject(new RkvError('FULL', 'no space'));
  h.archiver = h.startArchiver({ retainMs: 0 });
  await untilLogged(h, 'failing');
  await s.advance(ARCHIVE_LEASE_MS);
  await expect(findPoint(h.archive, LATEST)).rejects.toMatchObject(refusal);
  expect(h.messages('pruned')).toEqual([]);

  h.destination.beforeWrite = () => undefined;
  await untilLogged(h, 'full-backup', 4);
  await write(h, 1);
  expect((await h.archiver.stop())!.chain).toBeGreaterThan(lost);
  expect(await restored(h, LATEST)).toBe(1);
});

it("a wiped cluster archives to the same location, but never prunes its predecessor's chain", async () => {
  const { h, s } = await open({ fullEveryMs: 3000, retainMs: 0 });
  await untilLogged(h, 'pruned');
  await write(h, 1);
  const last = await h.archiver.stop();
  s.kill(1);
  s.node(1).wipe(s.cluster.groupIds);
  await s.start(1);
  // With as many keys, the new cluster's chains are not too small to replace the old ones.
  for (let i = 0; i < 20; i++) await s.set(`key${i}`, 'x');
  h.archiver = h.startArchiver({ fullEveryMs: 3000, retainMs: 0 });
  await untilLogged(h, 'pruned', h.messages('pruned').length + 3);
  await h.archiver.stop();
  expect(await restored(h, { kind: 'id', ...last! })).toBe(1);
});

describe('the archiver', () => {
  function damaged({ destination }: ArchiveHarness, name: string, offset = 40): Buffer {
    const bytes = Buffer.from(destination.objects.get(name)!);
    bytes[offset]! ^= 0x40;
    return bytes;
  }
  const damage = (h: ArchiveHarness, name: string, offset?: number) =>
    h.destination.objects.set(name, damaged(h, name, offset));

  it.each([
    { name: segmentName(1, 1), when: 'at its start' },
    { name: segmentName(1, 1), when: 'while it runs' },
    { name: segmentName(1, 0), when: 'at its start' },
    { name: fullName(1), when: 'while it runs' },
    { name: fullName(1), when: 'at its start', offset: 'rkv.backup\n'.length },
  ])('finds damage to $name $when, and starts a new chain', async ({ name, when, offset }) => {
    const { h, s } = await open(when === 'while it runs' ? { verifyEveryMs: 5000 } : {});
    await write(h, 1);
    damage(h, name, offset);
    if (when === 'at its start') {
      await h.archiver.stop();
      h.archiver = h.startArchiver();
    }
    await untilLogged(h, 'full-backup', 2);
    await write(h, 2);
    expect(await restored(h, LATEST)).toBe(2);
    expect(h.messages('damaged')).toEqual([expect.stringContaining(name)]);
    expect((await listArchive(h.archive)).chains[0]!.problem).toContain(name);

    for (const findings of [['archive-damaged'], []]) {
      await h.archiver.stop();
      h.archiver = h.startArchiver();
      await s.advance(2000);
      expect(await h.findings()).toEqual(findings);
      // The remedy.
      h.destination.objects.delete('chain-000001/damaged');
    }
    await h.archiver.stop();
  });

  it.each(['errors', 'one garbled read'])('does not take %s for damage', async (fault) => {
    const { h } = await open({ verifyEveryMs: 5000 });
    const name = segmentName(1, 1);
    h.events.length = 0;
    let faults = fault === 'errors' ? 3 : 1;
    h.destination.beforeRead = (read) => {
      if (read !== name || faults-- <= 0) return undefined;
      if (fault === 'errors') throw new RkvError('UNREACHABLE', 'injected');
      return damaged(h, name);
    };
    await untilLogged(h, 'verified');
    expect(faults).toBeLessThan(0);
    expect(await h.findings()).toEqual([]);
    await h.verify();
  });

  it('verifies at a bounded rate, and archives meanwhile', async () => {
    const { h, s } = await open({ intervalMs: 250 });
    await s.advance(50_000);
    await h.archiver.stop();
    const { segments } = await h.archive.files(1);
    h.events.length = 0;
    const startedAt = s.cluster.timeline.now;
    h.archiver = h.startArchiver();
    await h.nextPoint();
    expect(h.messages('verified')).toEqual([]);
    await untilLogged(h, 'verified');
    const seconds = (s.cluster.timeline.now - startedAt) / 1000;
    expect(segments / seconds).toBeLessThan(1.1 * SCRUB_SEGMENTS_PER_SECOND);
    await h.archiver.stop();
  });

  it('reports damage that pruning finds, and keeps the older chain until it has a sound one', async () => {
    const { h, s } = await open({ fullEveryMs: 5000, retainMs: 0 });
    h.destination.beforeRead = (name) =>
      [2, 3].map(fullName).includes(name) ? damaged(h, name) : undefined;
    await untilLogged(h, 'damaged');
    await s.advance(1000);
    expect(await h.findings()).toEqual(['archive-damaged']);
    await untilLogged(h, 'damaged', 2);
    expect(h.messages('damaged').join()).toMatch(/chain 3 cannot be restored.*chain 2 cannot/);
    expect(h.messages('pruned')).toEqual([]);
    await untilLogged(h, 'pruned', 3);
    await s.advance(1000);
    expect(await h.findings()).toEqual([]);
    await h.archiver.stop();
  });

  it('does not announce a full backup that was found damaged before its upload returned', async () => {
    const { h, s } = await open({ fullEveryMs: 5000, retainMs: 0, verifyEveryMs: 1000 });
    const { destination } = h;
    // Chain 1 cannot be deleted, so each round of pruning looks for a chain that replaces it.
    destination.beforeWrite = (name) => {
      const isDeletion = name.startsWith('chain-000001/') && h.messages('full-backup').length > 1;
      if (isDeletion) throw new RkvError('UNREACHABLE', 'refused');
    };
    // The destination stores the backup of chain 3, but its reply is late.
    let reply = (): void => undefined;
    const replace = destination.replace.bind(destination);
    vi.spyOn(destination, 'replace').mockImplementation(async (name, data) => {
      await replace(name, data);
      if (name !== fullName(3)) return;
      // The damage to chain 2 starts a round of pruning, which verifies chain 3.
      for (const chain of [2, 3]) damage(h, fullName(chain));
      await new Promise<void>((resolve) => {
        reply = resolve;
      });
    });
    await untilLogged(h, 'damaged', 2);
    expect(h.messages('gap').at(-1)).toContain('chain 3 is damaged');
    reply();
    await untilLogged(h, 'full-backup', 3);
    expect(h.messages('full-backup').at(-1)).toContain('c4p0');
    await s.advance(1000);
    await h.archiver.stop();
  });
});
