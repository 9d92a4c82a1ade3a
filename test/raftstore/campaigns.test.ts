import { expect, it } from 'vitest';
import { groupId } from '../../src/common/ids.js';
import { EagerCampaigns } from '../../src/raftstore/eager-campaigns.js';
import type { RaftStore } from '../../src/raftstore/raft-store.js';
import type { RaftStoreDeps } from '../../src/raftstore/types.js';
import { manualClock } from '../support/manual-clock.js';

const GROUP = groupId(1);
const ELECTION_MS = 1_000;

function setup() {
  const clock = manualClock();
  const view = { role: 'follower', leader: null as number | null };
  const heartbeats = { allAlive: false };
  let campaignCount = 0;
  const raft = { campaign: () => void campaignCount++ };
  const replicas = new Map([[GROUP, { raft, view: () => view }]]);
  const host = { replicas, heartbeats, scheduler: { wake: () => undefined } };
  const parts = { clock, limits: { electionMs: ELECTION_MS } };
  return {
    clock,
    view,
    heartbeats,
    campaigns: new EagerCampaigns(host as unknown as RaftStore, parts as unknown as RaftStoreDeps),
    campaignCount: () => campaignCount,
  };
}

it('a split child campaigns immediately and retries until there is a leader', () => {
  const one = setup();
  one.campaigns.start(GROUP, false);
  one.campaigns.onTick();
  expect(one.campaignCount()).toBe(2);
  one.view.leader = 2;
  one.campaigns.onTick();
  one.view.leader = null;
  one.campaigns.onTick();
  expect(one.campaignCount()).toBe(2);
});

it('a starting node campaigns only once all nodes are alive, for one election timeout', () => {
  const one = setup();
  one.campaigns.start(GROUP, true);
  one.campaigns.onTick();
  expect(one.campaignCount()).toBe(0);
  one.heartbeats.allAlive = true;
  one.campaigns.onTick();
  expect(one.campaignCount()).toBe(1);
  one.clock.advance(ELECTION_MS);
  one.campaigns.onTick();
  one.campaigns.onTick();
  expect(one.campaignCount()).toBe(1);
});
