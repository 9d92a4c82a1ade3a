/** Elections, stale leaders and disruptive candidates. */

import { describe, expect, it, vi } from 'vitest';
import { RkvError } from '../../../src/common/errors.js';
import { command, replyText } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const GROUP = 1;
const ELECTION_MS = 2_000;

const raftView = (scenario: Scenario, id: number) => {
  const replicas = [...(scenario.node(id).running?.raftStore?.replicas.values() ?? [])];
  return replicas.find(({ group }) => Number(group) === GROUP)?.view();
};

const leads = (scenario: Scenario, id: number): boolean =>
  raftView(scenario, id)?.role === 'leader';

describe('a leader', () => {
  it('is elected promptly when all nodes start together', async () => {
    const scenario = await Scenario.open();
    await scenario.set('k', 'one');
    for (const id of [1, 2, 3]) scenario.cutPower(id);
    await scenario.start(1, 2, 3);
    // Must not take a full election timeout.
    await scenario.until(
      'a leader',
      () => [1, 2, 3].some((id) => leads(scenario, id)),
      ELECTION_MS / 4,
    );
    await scenario.converge();
  });

  it('serves no stale read after being paused and deposed', async () => {
    const scenario = await Scenario.open();
    await scenario.makeLeader(1);
    await scenario.set('k', 'one');
    const { process } = scenario.node(1).running ?? {};
    // Otherwise the new leader's messages might reach it before the read does.
    scenario.isolate(1);
    process?.pause();
    await scenario.until('another leads', () => leads(scenario, 2) || leads(scenario, 3));
    await scenario.set('k', 'two', [], scenario.node(2));
    const read = scenario.send(command('get', 'k'), scenario.node(1));
    process?.resume();
    await scenario.until('the read is answered', () => read.reply !== undefined);
    scenario.reconnect(1);
    const { reply } = read;
    if (reply !== undefined && !(reply instanceof RkvError)) expect(replyText(reply)).toBe('two');
    await scenario.converge();
  });

  it('serves no read after election until it knows the commit index', async () => {
    const scenario = await Scenario.open();
    await scenario.makeLeader(1);
    await scenario.set('k', 'one');
    await scenario.converge();
    // The followers have the entry but do not know that it is committed.
    await scenario.set('k', 'two', [], scenario.node(1));
    scenario.cutPower(1);
    await scenario.until('another leads', () => leads(scenario, 2) || leads(scenario, 3));
    for (const id of [2, 3]) expect(await scenario.get('k', scenario.node(id))).toBe('two');
    await scenario.start(1);
    await scenario.converge();
  });

  it('steps down soon after being isolated', async () => {
    const scenario = await Scenario.open();
    await scenario.makeLeader(1);
    scenario.isolate(1);
    await scenario.advance(2 * ELECTION_MS);
    expect(leads(scenario, 1)).toBe(false);
    scenario.reconnect(1);
    await scenario.converge();
  });

  it('is not disrupted when an isolated node rejoins', async () => {
    const scenario = await Scenario.open();
    await scenario.makeLeader(1);
    const before = raftView(scenario, 1)?.term;
    scenario.isolate(3);
    await scenario.advance(4 * ELECTION_MS);
    scenario.reconnect(3);
    await scenario.advance(2 * ELECTION_MS);
    expect(raftView(scenario, 1)).toMatchObject({ role: 'leader', term: before });
    await scenario.converge();
  });
});

describe('a follower', () => {
  it('does not campaign while its node shuts down', async () => {
    const scenario = await Scenario.open();
    await scenario.makeLeader(1);
    await scenario.set('k', 'one');
    await scenario.converge();
    const { process, raftStore } = scenario.node(2).running!;
    process.schedule(0, 'drain', () => raftStore!.drainLeaders());
    await scenario.advance(1);
    scenario.kill(1);
    scenario.kill(3);
    const campaigns = () => raftView(scenario, 2)?.role !== 'follower';
    await expect(scenario.until('it campaigns', campaigns, 3 * ELECTION_MS)).rejects.toThrow(
      'timed out',
    );
  });
});
