/** Writes that are evaluated on a leader while earlier ones are not yet committed. */
import { expect, it, vi } from 'vitest';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const INCR = command('incr', 'n');

async function openWithLeader() {
  const scenario = await Scenario.open();
  await scenario.makeLeader(1);
  await scenario.set('n', '10');
  return { scenario, leader: scenario.node(1) };
}

it('proposes a held write once a leadership transfer is abandoned', async () => {
  const { scenario, leader } = await openWithLeader();
  scenario.isolate(2);
  const { process, raftStore } = leader.running!;
  process.schedule(0, 'transfer', () =>
    raftStore?.transferLeader(
      scenario.cluster.groupIds.find((group) => group === 1)!,
      scenario.node(2).id,
    ),
  );
  await scenario.advance(1);
  const first = scenario.send(INCR, leader);
  await scenario.advance(100);
  const second = scenario.send(INCR, leader);
  expect([await scenario.awaitReply(first), await scenario.awaitReply(second)]).toEqual([
    '11',
    '12',
  ]);
  expect(await scenario.get('n', leader)).toBe('12');
});

it('neither serves nor builds on a batch that was never committed', async () => {
  const { scenario, leader } = await openWithLeader();
  await scenario.get('n', leader);
  scenario.isolate(1);
  scenario.send(command('set', 'n', '99'), leader);
  await scenario.advance(50);
  const read = scenario.send(command('get', 'n'), leader, null, {
    kind: 'stale',
    maxStalenessMs: 5000,
  });
  expect(await scenario.awaitReply(read)).toBe('10');
  await scenario.advance(15_000);
  scenario.reconnect(1);
  await scenario.converge();
  await scenario.makeLeader(1);
  expect(await scenario.execute(INCR, leader)).toBe('11');
});

it('does not let the duplicate of an empty pop take a later element', async () => {
  const { scenario, leader } = await openWithLeader();
  const requestId = scenario.nextRequestId();
  expect(await scenario.execute(command('lpop', 'q'), leader, requestId)).toBeNull();
  await scenario.execute(command('rpush', 'q', 'job'));
  scenario.cutPower(1);
  expect(await scenario.execute(command('lpop', 'q'), scenario.node(2), requestId)).toBeNull();
});

it('runs a request once if its duplicate arrives before it commits', async () => {
  const { scenario, leader } = await openWithLeader();
  const requestId = scenario.nextRequestId();
  const attempts = [1, 2].map(() => scenario.send(INCR, leader, requestId));
  for (const attempt of attempts) expect(await scenario.awaitReply(attempt)).toBe('11');
});

it('evaluates a write that follows FLUSHDB on the cleared database', async () => {
  const { scenario, leader } = await openWithLeader();
  for (const id of [1, 2, 3]) scenario.slowDisk(id);
  scenario.send(command('flushdb'), leader);
  expect(await scenario.awaitReply(scenario.send(INCR, leader))).toBe('1');
});

it('does not report an expiry that an uncommitted write may cancel', async () => {
  const { scenario, leader } = await openWithLeader();
  await scenario.set('n', '10', ['PX', '2000']);
  await scenario.advance(Number(await scenario.execute(command('pttl', 'n'), leader)) - 150);
  for (const id of [2, 3])
    Object.assign(scenario.node(id).disk.faults, { minLatencyMs: 350, maxLatencyMs: 350 });
  scenario.send(command('persist', 'n'), leader);
  await scenario.advance(250);
  const read = scenario.send(command('get', 'n'), leader, null, {
    kind: 'stale',
    maxStalenessMs: 5000,
  });
  expect(await scenario.awaitReply(read)).toBe('10');
});
