import { expect, it } from 'vitest';
import type { RaftStoreContext } from '../../src/raftstore/context.js';
import { EagerCampaigns } from '../../src/raftstore/leader-placement.js';
import { groupId } from '../../src/shard/ids.js';
import { manualClock } from '../support/manual-clock.js';

const GROUP = groupId(1);
const ELECTION_MS = 1_000;

function setup() {
  const clock = manualClock();
  const view = { role: 'follower', leader: null as number | null };
  const alive = new Set([1, 2]);
  const heartbeats = { isAlive: (node: number) => alive.has(node) };
  const members = [1, 2, 3, 4].map((node) => ({ node, role: node < 4 ? 'voter' : 'learner' }));
  let campaignCount = 0;
  const raft = { campaign: () => void campaignCount++ };
  const replicas = new Map([[GROUP, { raft, descriptor: { members }, view: () => view }]]);
  const components = { replicas, heartbeats, scheduler: { wake: () => undefined } };
  const deps = { clock, limits: { electionMs: ELECTION_MS } };
  return {
    clock,
    view,
    alive,
    campaigns: new EagerCampaigns({ ...components, ...deps } as unknown as RaftStoreContext),
    campaignCount: () => campaignCount,
  };
}

it('a split child campaigns immediately and retries until there is a leader', () => {
  const fixture = setup();
  fixture.campaigns.start(GROUP, false);
  fixture.campaigns.onTick();
  expect(fixture.campaignCount()).toBe(2);
  fixture.view.leader = 2;
  fixture.campaigns.onTick();
  fixture.view.leader = null;
  fixture.campaigns.onTick();
  expect(fixture.campaignCount()).toBe(2);
});

it('a starting node campaigns only once all voters are alive, for one election timeout', () => {
  const fixture = setup();
  fixture.campaigns.start(GROUP, true);
  fixture.campaigns.onTick();
  expect(fixture.campaignCount()).toBe(0);
  fixture.alive.add(3);
  fixture.campaigns.onTick();
  expect(fixture.campaignCount()).toBe(1);
  fixture.clock.advance(ELECTION_MS);
  fixture.campaigns.onTick();
  fixture.campaigns.onTick();
  expect(fixture.campaignCount()).toBe(1);
});
