/** Keys expire on time despite clock jumps and leader changes. */
import { describe, expect, it, vi } from 'vitest';
import { groupId } from '../../../src/common/ids.js';
import { BUSY_MACHINE_MS, Stage } from './stage.js';

vi.setConfig({ testTimeout: BUSY_MACHINE_MS });

const HOUR_MS = 3_600_000;

describe('a wall clock that jumps ahead by an hour', () => {
  it('does not expire keys early, even on the leader', async () => {
    const stage = await Stage.open();
    await stage.lead(1);
    await stage.set('k', 'v', ['PX', '60000']);
    stage.node(1).hands.wallOffset += HOUR_MS;
    await stage.pass(2_000);
    await stage.set('other', 'w', ['PX', '60000']);
    expect(await stage.get('k', stage.node(1))).toBe('v');
    expect(await stage.get('k', stage.node(2))).toBe('v');
    await stage.rest();
  });

  it('on an isolated node does not expire keys when that node later leads', async () => {
    const stage = await Stage.open();
    await stage.lead(1);
    await stage.set('k', 'v', ['PX', '600000']);
    stage.cutOff(3);
    stage.node(3).hands.wallOffset += HOUR_MS;
    // Longer than a clock offset must persist to be accepted.
    await stage.pass(70_000);
    stage.node(3).hands.wallOffset -= HOUR_MS;
    stage.joinAgain(3);
    await stage.rest();
    await stage.lead(3);
    expect(await stage.get('k', stage.node(3))).toBe('v');
    await stage.rest();
  });
});

describe('all wall clocks jumping ahead by an hour', () => {
  const leap = (stage: Stage, ms: number): void => {
    for (const id of [1, 2, 3]) stage.node(id).hands.wallOffset += ms;
  };

  it('expires no keys if it lasts only seconds', async () => {
    const stage = await Stage.open();
    await stage.set('k', 'v', ['PX', '1800000']);
    leap(stage, HOUR_MS);
    await stage.pass(5_000);
    expect(await stage.get('k')).toBe('v');
    leap(stage, -HOUR_MS);
    await stage.pass(120_000);
    expect(await stage.get('k')).toBe('v');
    await stage.rest();
  });

  it('expires only keys written before the jump if it is permanent (system suspend)', async () => {
    const stage = await Stage.open();
    await stage.set('old', 'v', ['PX', '1800000']);
    leap(stage, HOUR_MS);
    await stage.pass(5_000);
    await stage.set('new', 'w', ['PX', '1800000']);
    await stage.pass(120_000);
    expect(await stage.get('old')).toBe(null);
    expect(await stage.get('new')).toBe('w');
    await stage.rest();
  });
});

describe('a leader whose clock lags by hours while another node is down', () => {
  it('assigns expiry times that remain valid under the next leader', async () => {
    const stage = await Stage.open();
    await stage.lead(3);
    stage.kill(1);
    stage.node(3).hands.wallOffset -= 2 * HOUR_MS;
    await stage.pass(120_000);
    await stage.set('k', 'v', ['PX', '75000'], stage.node(3));
    // Node 1 restores a majority of correct clocks, and a ten-second lag would be corrected within
    // a minute.
    await stage.start(1);
    await stage.pass(65_000);
    await stage.lead(1);
    expect(await stage.get('k', stage.node(1))).toBe('v');
    await stage.rest();
  });
});

describe('a node that has just started', () => {
  it('reports no time to clients until cluster time is known, then reports it immediately', async () => {
    const stage = await Stage.open();
    await stage.lead(1);
    stage.kill(3);
    stage.node(3).hands.wallOffset += HOUR_MS;
    const hearAgain = await stage.startDeaf(3);
    const { running } = stage.node(3);
    await stage.until('the gRPC server is listening', () => running?.door != null);
    await stage.pass(1_000);
    expect(running?.host?.leaders.get(groupId(1))).toBe(1);
    const door = running?.door;
    const told: (number | null)[] = [];
    door?.admin.watchTopology(() => told.push(door.now()));
    await stage.pass(1_000);
    expect(new Set(told)).toEqual(new Set([null]));
    hearAgain();
    await stage.until('the time is known', () => door?.now() !== null);
    await stage.pass(1);
    const right = stage.node(1).running?.door?.now() ?? 0;
    expect(Math.abs((told.at(-1) ?? 0) - right)).toBeLessThan(HOUR_MS / 2);
    await stage.rest();
  });
});

describe('a restarted node', () => {
  it('assigns expiry times that remain valid under the next leader', async () => {
    // Suppress digest entries, which would also carry the time to the node.
    const stage = await Stage.open({ options: { digestEveryMs: 60_000 } });
    await stage.lead(1);
    await stage.set('before', 'v');
    await stage.pass(1_000);
    stage.kill(3);
    await stage.pass(7_000);
    await stage.start(3);
    await stage.pass(6_000);
    await stage.lead(3);
    await stage.set('k', 'v', ['PX', '4000'], stage.node(3));
    await stage.lead(1);
    expect(await stage.get('k', stage.node(1))).toBe('v');
    await stage.rest();
  });

  it('assigns no expiry time before sampling a majority of clocks', async () => {
    const stage = await Stage.open();
    await stage.lead(1);
    await stage.set('before', 'v');
    stage.kill(3);
    await stage.pass(30_000);
    const hearAgain = await stage.startDeaf(3);
    await stage.lead(3);
    const written = stage.set('k', 'v', ['PX', '5000'], stage.node(1));
    hearAgain();
    await written;
    expect(await stage.get('k', stage.node(1))).toBe('v');
    await stage.rest();
  });
});
