/** Adding, removing and replacing the nodes of a local cluster. */
import { existsSync } from 'node:fs';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  callSupervisor,
  callSupervisorOfNode,
  injectFault,
} from '../../src/launcher/operations.js';
import { readRecord } from '../../src/launcher/record.js';
import { misbehave, TestHome, waitUntil } from './support.js';

let home: TestHome;
beforeEach(async () => {
  home = await TestHome.create();
});
afterEach(() => home.dispose());

const recorded = () => readRecord(home.path, 't')?.nodes ?? [];
const loggedArgv = async (id: number) => readFile(home.clusterPath(`node-${id}.log`), 'utf8');

describe('membership changes', () => {
  it('a new node joins and is included in the next start', async () => {
    const first = await home.up({ nodes: 2 });
    const view = await callSupervisor(home.cluster, {
      op: 'add',
      labels: { zone: 'b' },
      timeoutMs: 20_000,
    });
    expect(view.nodes.map(({ id, state }) => [id, state])).toEqual([
      [1, 'up'],
      [2, 'up'],
      [10, 'up'],
    ]);
    const peers = recorded().map(({ ports }) => `127.0.0.1:${ports?.peer}`);
    expect(await loggedArgv(10)).toContain(`--join=${peers[0]},${peers[1]} --label=zone=b`);
    await first.stop();

    await home.up({});
    expect((await home.status()).nodes.map(({ state }) => state)).toEqual(['up', 'up', 'up']);
    expect(await home.startCount(10)).toBe(2);
    const [firstStart, secondStart] = (await loggedArgv(1)).split('\n');
    expect(firstStart?.endsWith(` --bootstrap=1=${peers[0]},2=${peers[1]}`)).toBe(true);
    // After bootstrap, the list is only for peer discovery and includes every node.
    const all = `1=${peers[0]},2=${peers[1]},10=${peers[2]}`;
    expect(secondStart?.endsWith(` --bootstrap=${all}`)).toBe(true);
  });

  it('a node that fails to join is reported and cleaned up', async () => {
    await home.up({ nodes: 1 });
    const hint = 'join under a new ID';
    misbehave({ 10: { exit: 7, code: 'WRONG_IDENTITY', message: 'it was removed', hint } });
    await expect(
      callSupervisor(home.cluster, { op: 'add', labels: {}, timeoutMs: 20_000 }),
    ).rejects.toMatchObject({
      code: 'WRONG_IDENTITY',
      message: 'node 10: it was removed',
      details: { hint },
    });
    expect(recorded().map(({ id }) => id)).toEqual([1]);
    expect(existsSync(home.clusterPath('node-10'))).toBe(false);
    misbehave({});
    expect(
      (await callSupervisor(home.cluster, { op: 'add', labels: {}, timeoutMs: 20_000 })).nodes.map(
        ({ id }) => id,
      ),
    ).toEqual([1, 11]);
  });

  it('retrying after a timeout reuses the same node', async () => {
    await home.up({ nodes: 1 });
    misbehave({ 10: { hang: true } });
    await expect(
      callSupervisor(home.cluster, { op: 'add', labels: {}, timeoutMs: 300 }),
    ).rejects.toMatchObject({ code: 'NOT_READY' });
    expect(recorded().map(({ id }) => id)).toEqual([1, 10]);
    misbehave({});
    home.nextNode = 10;
    const view = await callSupervisor(home.cluster, {
      op: 'add',
      labels: { zone: 'b' },
      timeoutMs: 20_000,
    });
    expect(view.nodes.map(({ id, state }) => [id, state])).toEqual([
      [1, 'up'],
      [10, 'up'],
    ]);
    expect(recorded().map(({ id, labels }) => [id, labels])).toEqual([
      [1, {}],
      [10, { zone: 'b' }],
    ]);
    expect(await home.nodePids()).toHaveLength(2);
  });

  it('concurrent additions are serialized', async () => {
    await home.up({ nodes: 1 });
    await Promise.all([
      callSupervisor(home.cluster, { op: 'add', labels: {}, timeoutMs: 20_000 }),
      callSupervisor(home.cluster, { op: 'add', labels: {}, timeoutMs: 20_000 }),
    ]);
    expect((await home.status()).nodes.map(({ id }) => id)).toEqual([1, 10, 11]);
  });

  it('a removed node is stopped and its directory deleted', async () => {
    await home.up({ nodes: 3 });
    await callSupervisor(home.cluster, { op: 'forget', node: 2 });
    expect((await home.status()).nodes.map(({ id }) => id)).toEqual([1, 3]);
    expect(existsSync(home.clusterPath('node-2'))).toBe(false);
    expect(await home.nodePids()).toHaveLength(2);
  });

  it('removes and replaces nodes by cluster ID, ignoring damaged records of other clusters', async () => {
    await home.up({ nodes: 3 });
    const broken = join(home.path, 'clusters', 'a');
    await mkdir(broken);
    await writeFile(join(broken, 'cluster.json'), '{}');
    const id = readRecord(home.path, 't')?.clusterId ?? '';
    const status = { cluster: { id }, nodes: (await home.status()).nodes };
    process.env.RKV_HOME = home.path;
    try {
      const copy = { ...status, nodes: [{ pid: process.pid }, { pid: null }] };
      expect(await callSupervisorOfNode(copy, { op: 'forget', node: 2 })).toBe(false);
      await callSupervisorOfNode(status, { op: 'forget', node: 2 });
      const exists = (name: string) => existsSync(home.clusterPath(name));
      for (const job of [7, 7, 8]) {
        // Repeating a request for the same job must not discard the replacement disk.
        expect(exists('node-3.lost-2')).toBe(false);
        expect(await callSupervisorOfNode(status, { op: 'replace', node: 3, job })).toBe(true);
        await waitUntil('its new directory', () => exists('node-3/starts'));
      }
      expect(exists('node-3.lost-2')).toBe(true);
      // The same job may replace the disk again if the node has failed or been killed.
      const third = async () => (await home.status()).nodes.find((node) => node.id === 3);
      const becomes = (state: string) =>
        waitUntil(state, async () => (await third())?.state === state);
      await becomes('up');
      misbehave({ 3: { exit: 8, code: 'CORRUPT', message: 'checksum mismatch' } });
      process.kill((await third())?.pid ?? expect.fail('a process'), 'SIGKILL');
      await becomes('failed');
      misbehave({});
      expect(await callSupervisorOfNode(status, { op: 'replace', node: 3, job: 8 })).toBe(true);
      await becomes('up');
      await callSupervisor(home.cluster, {
        op: 'kill',
        node: 3,
        signal: 'SIGKILL',
        respawn: false,
      });
      expect(await callSupervisorOfNode(status, { op: 'replace', node: 3, job: 8 })).toBe(true);
      await becomes('up');
      expect([3, 4, 5].map((i) => exists(`node-3.lost-${i}`))).toEqual([true, true, false]);
      expect(
        await callSupervisorOfNode(
          { ...status, cluster: { id: 'other' } },
          { op: 'replace', node: 3, job: 7 },
        ),
      ).toBe(false);
    } finally {
      delete process.env.RKV_HOME;
    }
    expect(recorded().map(({ id, joined }) => [id, joined])).toEqual([
      [1, undefined],
      [3, true],
    ]);
  });

  it('a joined node that is the only one left starts without --join or --bootstrap', async () => {
    const first = await home.up({ nodes: 1 });
    await callSupervisor(home.cluster, { op: 'add', labels: {}, timeoutMs: 20_000 });
    await callSupervisor(home.cluster, { op: 'forget', node: 1 });
    await first.stop();
    await home.up({});
    const [before, after] = (await loggedArgv(10)).split('\n');
    expect(before).toContain('--join=');
    expect(after).toMatch(/ --node-id=10 /);
    expect(after).not.toMatch(/--join|--bootstrap/);
  });
});

describe('behind proxies', () => {
  it('each existing node gets its own proxy to the new node', async () => {
    await home.up({ nodes: 2 }, { proxied: true });
    await callSupervisor(home.cluster, { op: 'add', labels: {}, timeoutMs: 20_000 });
    const reads = [1, 2].map((id) => readFile(home.clusterPath(`node-${id}`, 'list'), 'utf8'));
    const proxyLists = await Promise.all(reads);
    expect(new Set(proxyLists).size).toBe(2);
    for (const proxyList of proxyLists) expect(proxyList).toMatch(/^"10=127\.0\.0\.1:\d+"$/);
    const argv = await loggedArgv(10);
    const dialed = /--dial-peers=1=(\S+),2=(\S+)/.exec(argv);
    expect(argv).toContain(`--join=${dialed?.[1]},${dialed?.[2]} `);
    const link = { from: 10, to: 1 };
    const fault = { kind: 'partition', links: [link], clog: false, forMs: 0 } as const;
    expect(await injectFault(home.cluster, fault)).toEqual({ hits: 0 });
  });

  it('adding a node fails while an existing node is paused', async () => {
    await home.up({ nodes: 2 }, { proxied: true });
    const pid = (await home.status()).nodes[1]?.pid ?? 0;
    process.kill(pid, 'SIGSTOP');
    await expect(
      callSupervisor(home.cluster, { op: 'add', labels: {}, timeoutMs: 300 }),
    ).rejects.toMatchObject({ code: 'NOT_READY' });
    expect(recorded().map(({ id }) => id)).toEqual([1, 2]);
    process.kill(pid, 'SIGCONT');
    expect(
      (await callSupervisor(home.cluster, { op: 'add', labels: {}, timeoutMs: 20_000 })).nodes.map(
        ({ id }) => id,
      ),
    ).toEqual([1, 2, 11]);
  });
});
