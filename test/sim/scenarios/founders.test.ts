/** Cluster bootstrap, including nodes that try to bootstrap a second time. */
import { describe, expect, it, vi } from 'vitest';
import { BUSY_MACHINE_MS, eachDraw, Stage } from './stage.js';

vi.setConfig({ testTimeout: BUSY_MACHINE_MS });

/** Deletes the nodes' data and restarts them with their original bootstrap options. */
function startWiped(stage: Stage, ...ids: readonly number[]): void {
  for (const id of ids) {
    stage.node(id).wipe(stage.cluster.groupIds);
    stage.node(id).mayEndBy.add('WRONG_IDENTITY');
    stage.node(id).start();
  }
}

describe('a majority of bootstrap nodes with wiped directories', () => {
  it('is rejected by the intact node and does not form a new cluster', async () => {
    const stage = await Stage.open();
    await stage.set('k', 'v');
    await stage.rest();
    for (const id of [1, 2]) stage.kill(id);
    startWiped(stage, 1, 2);
    await stage.until('both have exited', () => !stage.node(1).up && !stage.node(2).up);
    const { host } = stage.node(3).running ?? {};
    expect([...(host?.replicas.values() ?? [])].map(({ isLeader }) => isLeader)).toEqual([
      false,
      false,
    ]);
  });

  it('waits indefinitely for the intact node, and is then rejected', async () => {
    const stage = await Stage.open();
    await stage.set('k', 'v');
    for (const id of [1, 2, 3]) stage.kill(id);
    startWiped(stage, 1, 2);
    await stage.pass(60_000);
    for (const id of [1, 2]) {
      expect(stage.node(id).up).toBe(true);
      expect(stage.node(id).serving).toBe(false);
    }
    stage.node(3).start();
    await stage.until('both have exited', () => !stage.node(1).up && !stage.node(2).up);
  });
});

describe('a directory that ran in a cloned cluster', () => {
  it('is rejected by the majority, which keeps serving', () =>
    eachDraw(6, async (draw) => {
      const stage = await Stage.open({ draw });
      await stage.set('k', 'v');
      for (const id of [1, 2, 3]) stage.kill(id);
      stage.node(1).startElsewhere();
      stage.node(1).mayEndBy.add('WRONG_IDENTITY');
      for (let times = 0; times < 2; times++) {
        for (const id of [1, 2, 3]) stage.node(id).start();
        await stage.until('node 1 has exited', () => !stage.node(1).up);
        await stage.set('k', `w${times}`);
        for (const id of [2, 3]) stage.kill(id);
      }
    }));
});

describe('cluster bootstrap', () => {
  it('completes despite power cuts on every bootstrap node', () =>
    eachDraw(12, async (draw) => {
      const stage = Stage.dark({ draw });
      for (const id of [1, 2, 3]) {
        stage.node(id).start();
        stage.cutPowerSoon(id, draw * 5 + id);
      }
      await stage.pass(300);
      for (const id of [1, 2, 3]) stage.node(id).revive();
      await stage.until('all serve', () => stage.cluster.nodes.every(({ serving }) => serving));
      await stage.set('k', 'v');
      await stage.rest();
    }));

  it('accepts a node with a new disk while no node has bootstrapped', async () => {
    const stage = Stage.dark();
    for (const id of [1, 2]) stage.node(id).start();
    await stage.pass(1_000);
    stage.kill(1);
    startWiped(stage, 1);
    await stage.pass(1_000);
    await stage.start(3);
    await stage.set('k', 'v');
    await stage.rest();
  });
});
