/** Who asks for votes before an election timeout has passed. */
import { expect, it } from 'vitest';
import { groupId } from '../../src/common/ids.js';
import { EagerCampaigns } from '../../src/raftstore/eager-campaigns.js';
import type { RaftStore } from '../../src/raftstore/raft-store.js';
import type { RaftStoreDeps } from '../../src/raftstore/types.js';
import { manualClock } from '../support/manual-clock.js';

const GROUP = groupId(1);
const ELECTION_MS = 1_000;

function campaigns() {
  const clock = manualClock();
  const view = { role: 'follower', leader: null as number | null };
  const beats = { hearsAll: false };
  let asked = 0;
  const core = { campaign: () => void asked++ };
  const replicas = new Map([[GROUP, { core, view: () => view }]]);
  const host = { replicas, beats, wake: () => undefined };
  const parts = { clock, limits: { electionMs: ELECTION_MS } };
  return {
    clock,
    view,
    beats,
    campaigns: new EagerCampaigns(host as unknown as RaftStore, parts as unknown as RaftStoreDeps),
    asked: () => asked,
  };
}

it('the child of a split asks at once, and again until somebody leads', () => {
  const one = campaigns();
  one.campaigns.start(GROUP, false);
  one.campaigns.onTick();
  expect(one.asked()).toBe(2);
  one.view.leader = 2;
  one.campaigns.onTick();
  one.view.leader = null;
  one.campaigns.onTick();
  expect(one.asked()).toBe(2);
});

it('a node that starts asks when all have met, and leaves it to the timeouts when one is away', () => {
  const one = campaigns();
  one.campaigns.start(GROUP, true);
  one.campaigns.onTick();
  expect(one.asked()).toBe(0);
  one.beats.hearsAll = true;
  one.campaigns.onTick();
  expect(one.asked()).toBe(1);
  one.clock.advance(ELECTION_MS);
  one.campaigns.onTick();
  one.campaigns.onTick();
  expect(one.asked()).toBe(1);
});
