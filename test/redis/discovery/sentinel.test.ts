/** The choice of the Sentinel master, on node 1 of three, with a fake clock and fake peers. */
import { expect, it } from 'vitest';
import type { ClusterContext } from '../../../src/cluster/context.js';
import { withLifecycle } from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMetaCommand, type MetaCommand } from '../../../src/cluster/metadata/commands.js';
import { MetadataState } from '../../../src/cluster/metadata/metadata-state.js';
import { silentLogger } from '../../../src/common/logging/logger.js';
import { defaultOptions } from '../../../src/config/options.js';
import { Sentinel, type SentinelView } from '../../../src/redis/discovery/sentinel.js';
import { META_GROUP } from '../../../src/shard/ids.js';
import { newMetadata } from '../../cluster/metadata/support.js';
import { silentErrors } from '../../support/error-reporter.js';
import { manualClock } from '../../support/manual-clock.js';

function setup(initial = newMetadata()) {
  const clock = manualClock();
  const meta = new MetadataState({
    ...initial,
    nodes: initial.nodes.map((it) => ({ ...it, addresses: { ...it.addresses, redis: 'h:1' } })),
  });
  const world = { leader: 2, down: [0], impaired: [0], isLeader: true, isHeard: true };
  const propose = async (command: MetaCommand) => {
    const { metadata, reply } = applyMetaCommand(meta.metadata, command);
    meta.adopt(metadata);
    return reply;
  };
  const replica = () => ({
    isLeader: world.isLeader,
    read: ({ done }: { done(result: object): void }) =>
      done({ kind: world.isHeard ? 'reply' : 'not-leader' }),
  });
  const raftStore = {
    node: 1,
    replicas: { get: replica },
    leaders: { get: (group: number) => (group === META_GROUP ? 1 : world.leader) },
    heartbeats: {
      quorumAlive: true,
      isolatedMs: 0,
      isAlive: (id: number) => !world.down.includes(id),
      acceptsLeadership: (id: number) => !world.impaired.includes(id),
    },
  };
  const sentinel = new Sentinel({
    ...{ clock, meta, raftStore, metaClient: { propose } },
    ...{ options: defaultOptions(), logger: silentLogger, errors: silentErrors() },
  } as unknown as ClusterContext);
  const views: SentinelView[] = [];
  sentinel.onChange((_, after) => views.push(after));
  const run = async (ms = 200): Promise<void> => {
    for (let elapsed = 0; elapsed < ms; elapsed += 50) {
      await new Promise(setImmediate);
      clock.advance(50);
    }
  };
  const discover = async () => (await Promise.all([sentinel.discover(), run(1500)]))[0];
  return { clock, meta, raftStore, world, propose, sentinel, views, run, discover };
}

it('does nothing until the first query, and after it is closed', async () => {
  const { clock, sentinel, discover } = setup();
  expect(clock.pendingTimers).toBe(0);
  await discover();
  await sentinel.close();
  expect(clock.pendingTimers).toBe(0);
});

it('elects the node with the leaders, and keeps it when they move', async () => {
  const { world, discover } = setup();
  expect(await discover()).toMatchObject({ master: { node: 2, epoch: 1 }, isAvailable: true });
  world.leader = 3;
  await discover();
  expect((await discover())?.master).toEqual({ node: 2, epoch: 1 });
});

it('answers a query during a failover with the new master, and does not fail back', async () => {
  const { world, run, discover } = setup();
  await discover();
  Object.assign(world, { down: [2], leader: 3 });
  expect((await discover())?.master).toEqual({ node: 3, epoch: 2 });
  Object.assign(world, { down: [], leader: 2 });
  await run();
  expect((await discover())?.master).toEqual({ node: 3, epoch: 2 });
});

it('prefers a node with replicas to a spare while the shard has no leader', async () => {
  const metadata = newMetadata(4, 2);
  // The second shard is on nodes 2 to 4.
  const { world, discover } = setup({ ...metadata, shards: metadata.shards.slice(1) });
  await discover();
  world.down = [2];
  expect((await discover())?.master.node).toBe(3);
});

it('replaces a master only with a healthier node', async () => {
  const { meta, world, sentinel, run, discover } = setup();
  await discover();
  world.impaired = [1, 2, 3];
  await run();
  const view = (await discover())!;
  expect(view.master.node).toBe(2);
  expect(await sentinel.failover(view)).toBe(false);
  meta.adopt(withLifecycle(meta.metadata, 2, 'draining'));
  await run();
  expect(await discover()).toMatchObject({ master: { node: 1 }, serving: [1, 3] });
  world.impaired = [1];
  await run();
  expect((await discover())?.master.node).toBe(3);
});

it.each(['partition', 'stall'])('keeps the master after its own %s', async (outage) => {
  const { clock, raftStore, world, run, discover } = setup();
  await discover();
  if (outage === 'stall') {
    clock.advance(3000);
    // The master reported this while it had no quorum.
    world.impaired = [2];
  } else {
    raftStore.heartbeats.quorumAlive = false;
    world.down = [2, 3];
    await run(3000);
    raftStore.heartbeats.quorumAlive = true;
    world.down = [2];
  }
  await run();
  Object.assign(world, { down: [], impaired: [] });
  await run(1500);
  expect((await discover())?.master).toEqual({ node: 2, epoch: 1 });
});

it('leaves the decision to the metadata leader', async () => {
  const { world, discover } = setup();
  await discover();
  Object.assign(world, { down: [2], isLeader: false });
  expect(await discover()).toMatchObject({ master: { node: 2 }, isAvailable: false });
});

it('ignores a repeated or concurrent choice', async () => {
  const { meta, propose } = setup();
  for (const node of [1, 2])
    await propose({ op: 'set-sentinel-master', master: { node, epoch: 1 } });
  expect(meta.metadata.sentinelMaster).toEqual({ node: 1, epoch: 1 });
});

it('is cut off if its reads fail for longer than an election, despite heartbeats', async () => {
  const { world, views, run, discover } = setup();
  await discover();
  world.isHeard = false;
  await run(3000);
  expect(views.at(-1)?.isCutOff).toBe(false);
  await run(6000);
  expect(await discover()).toMatchObject({ isCutOff: true, isAvailable: false });
  world.isHeard = true;
  await run(2500);
  expect(views.at(-1)).toMatchObject({ isCutOff: false, isAvailable: true });
});

it('reports none of the changes that it replays after a restart', async () => {
  const { world, propose, views, run } = setup();
  world.isHeard = false;
  for (const node of [1, 2]) {
    await propose({ op: 'set-sentinel-master', master: { node, epoch: node } });
    await run();
  }
  world.isHeard = true;
  await run();
  expect(new Set(views.map(({ master }) => master.node))).toEqual(new Set([2]));
});
