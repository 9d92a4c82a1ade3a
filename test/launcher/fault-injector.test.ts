/** Fault injection by the supervisor: expiry, healing and hit counts. */
import { readFile } from 'node:fs/promises';
import { createConnection } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { Fault } from '../../src/launcher/fault-injector.js';
import { clusterStatus, healFaults, injectFault } from '../../src/launcher/operations.js';
import { readRecord } from '../../src/launcher/record.js';
import { loadClusterSpec } from '../../src/launcher/spec.js';
import { up } from '../../src/launcher/up.js';
import { FAKE_SERVE, TestHome, waitUntil } from './support.js';

let home: TestHome;
beforeEach(async () => {
  home = await TestHome.create();
});
afterEach(() => home.dispose());

const PROXIED = { proxied: true };
const cluster = () => ({ home: home.path, name: 't' });
const inject = (fault: Fault) => injectFault(cluster(), fault);
const readNodeFaults = async (node: number): Promise<unknown> =>
  JSON.parse(await readFile(home.clusterPath(`node-${node}`, 'faults'), 'utf8'));
/** Longer than any test, so these faults end only by healing. */
const LONG_MS = 500_000;

async function nodeState(id: number): Promise<string> {
  const { nodes } = await clusterStatus(cluster());
  return nodes.find((node) => node.id === id)?.state ?? expect.fail('no such node');
}

/** Returns the kernel's process state letter; T means suspended. */
async function processState(pid: number): Promise<string> {
  const line = await readFile(`/proc/${pid}/stat`, 'latin1');
  return line.slice(line.lastIndexOf(')') + 2, line.lastIndexOf(')') + 3);
}

describe('a proxied cluster', () => {
  it('starts its nodes with proxy addresses and fault injection', async () => {
    await home.up({ nodes: 2 }, PROXIED);
    const log = await readFile(home.clusterPath('node-1.log'), 'utf8');
    expect(log).toMatch(/--inject-faults --dial-peers=2=127\.0\.0\.1:\d+/);
    const dialed = /--dial-peers=2=127\.0\.0\.1:(\d+)/.exec(log)?.[1];
    const peer = /2=127\.0\.0\.1:(\d+)/.exec(/--bootstrap=(\S+)/.exec(log)?.[1] ?? '')?.[1];
    expect(peer).toBeDefined();
    expect(dialed).not.toBe(peer);
    expect((await clusterStatus(cluster())).proxied).toBe(true);
  });

  it('cannot be requested while the cluster runs without proxies', async () => {
    await home.up({ nodes: 2 });
    expect((await clusterStatus(cluster())).proxied).toBeUndefined();
    expect(await readFile(home.clusterPath('node-1.log'), 'utf8')).not.toContain('--inject-faults');
    const spec = await loadClusterSpec({ env: {}, flags: { name: 't' } });
    const result = up({
      spec,
      home: home.path,
      program: FAKE_SERVE,
      detach: false,
      waitMs: 1000,
      onProgress: () => undefined,
      proxied: true,
    });
    await expect(result).rejects.toMatchObject({
      code: 'CONFLICT',
      exitCode: 7,
      message: "cluster 't' is already running without proxies",
    });
  });

  it.each<[string, Fault]>([
    ['partition', { kind: 'partition', links: [{ from: 1, to: 2 }], clog: false, forMs: 1 }],
    ['delay', { kind: 'delay', links: [{ from: 1, to: 2 }], delayMs: 5, forMs: 1 }],
    ['slow-disk', { kind: 'slow-disk', node: 1, delayMs: 5, forMs: 1 }],
    ['disk-error', { kind: 'disk-error', node: 1, forMs: 1 }],
    ['clock', { kind: 'clock', node: 1, offsetMs: 5, forMs: 1 }],
  ])('%s is refused where there are no proxies', async (_, fault) => {
    await home.up({ nodes: 2 });
    await expect(inject(fault)).rejects.toMatchObject({ code: 'USAGE', exitCode: 2 });
  });
});

describe('faults', () => {
  it('kill: keeps the node down for the duration, then restarts it', async () => {
    await home.up({ nodes: 2 });
    const outcome = inject({ kind: 'kill', node: 2, forMs: 200 });
    await waitUntil('the node to exit', async () => (await nodeState(2)) === 'down');
    expect(await outcome).toEqual({ hits: 1 });
    expect(await nodeState(2)).toBe('up');
    expect(await readFile(home.clusterPath('node-2', 'starts'), 'utf8')).toHaveLength(2);
  });

  it('kill: has no effect on a node that is already down', async () => {
    await home.up({ nodes: 2 });
    const outcome = inject({ kind: 'kill', node: 2, forMs: LONG_MS });
    await waitUntil('the node to exit', async () => (await nodeState(2)) === 'down');
    expect(await inject({ kind: 'kill', node: 2, forMs: 1 })).toEqual({ hits: 0 });
    expect(await inject({ kind: 'pause', node: 2, forMs: 1 })).toEqual({ hits: 0 });
    await healFaults(cluster());
    expect(await outcome).toEqual({ hits: 1 });
    expect(await nodeState(2)).toBe('up');
  });

  it('pause: lasts until the last overlapping pause ends', async () => {
    const supervisor = await home.up({ nodes: 1 });
    const pid = supervisor.view().nodes[0]?.pid ?? expect.fail('no pid');
    const long = inject({ kind: 'pause', node: 1, forMs: LONG_MS });
    await waitUntil('the process to be suspended', async () => (await processState(pid)) === 'T');
    expect(await inject({ kind: 'pause', node: 1, forMs: 1 })).toEqual({ hits: 1 });
    expect(await processState(pid)).toBe('T');
    await healFaults(cluster());
    expect(await long).toEqual({ hits: 1 });
    await waitUntil('the process to resume', async () => (await processState(pid)) !== 'T');
  });

  it('pause: does not carry over to a restarted process', async () => {
    const supervisor = await home.up({ nodes: 1 });
    const pidNow = () => supervisor.view().nodes[0]?.pid ?? 0;
    const killed = pidNow();
    const long = inject({ kind: 'pause', node: 1, forMs: LONG_MS });
    await waitUntil(
      'the process to be suspended',
      async () => (await processState(killed)) === 'T',
    );
    process.kill(killed, 'SIGKILL');
    await waitUntil('the next process', async () => {
      return ![0, killed].includes(pidNow()) && (await nodeState(1)) === 'up';
    });
    expect(await inject({ kind: 'pause', node: 1, forMs: 1 })).toEqual({ hits: 1 });
    await waitUntil('the process to resume', async () => (await processState(pidNow())) !== 'T');
    await healFaults(cluster());
    await long;
  });

  it('a fault expires even if its client disconnects', async () => {
    const supervisor = await home.up({ nodes: 1 });
    const pid = supervisor.view().nodes[0]?.pid ?? expect.fail('no pid');
    const control = readRecord(home.path, 't')?.control ?? expect.fail('no control socket');
    const fault: Fault = { kind: 'pause', node: 1, forMs: 150 };
    const client = createConnection(control, () => {
      client.write(`${JSON.stringify({ op: 'fault', fault })}\n`);
    });
    await waitUntil('the process to be suspended', async () => (await processState(pid)) === 'T');
    client.destroy();
    await waitUntil('the process to resume', async () => (await processState(pid)) !== 'T');
    expect(await nodeState(1)).toBe('up');
  });

  it('slow disk and clock: the newest fault wins and healing clears them', async () => {
    await home.up({ nodes: 2 }, PROXIED);
    const slow = inject({ kind: 'slow-disk', node: 2, delayMs: 70, forMs: LONG_MS });
    await waitUntil(
      'the node to receive the fault',
      async () => (await readNodeFaults(2).catch(() => null)) !== null,
    );
    expect(await readNodeFaults(2)).toEqual({
      disk: { kind: 'slow', delayMs: 70 },
      clockOffsetMs: 0,
    });
    const hang = inject({ kind: 'slow-disk', node: 2, delayMs: null, forMs: LONG_MS });
    const clock = inject({ kind: 'clock', node: 2, offsetMs: -5000, forMs: LONG_MS });
    const both = { disk: { kind: 'hang' }, clockOffsetMs: -5000 };
    await waitUntil('both', async () => {
      return JSON.stringify(await readNodeFaults(2)) === JSON.stringify(both);
    });
    await expect(readNodeFaults(1)).rejects.toThrow('ENOENT');
    await healFaults(cluster());
    const hits = (await Promise.all([slow, hang, clock])).map((outcome) => outcome.hits);
    for (const count of hits) expect(count).toBeGreaterThan(0);
    expect(await readNodeFaults(2)).toEqual({ disk: { kind: 'none' }, clockOffsetMs: 0 });
  });

  it('slow disk: ends cleanly if the node is killed', async () => {
    await home.up({ nodes: 2 }, PROXIED);
    const slow = inject({ kind: 'slow-disk', node: 2, delayMs: 70, forMs: LONG_MS });
    await waitUntil(
      'the node to receive the fault',
      async () => (await readNodeFaults(2).catch(() => null)) !== null,
    );
    expect(await inject({ kind: 'kill', node: 2, forMs: 1 })).toEqual({ hits: 1 });
    await healFaults(cluster());
    expect(await slow).toEqual({ hits: 0 });
    expect(await nodeState(2)).toBe('up');
  });

  it('rejects unknown nodes and excessive durations', async () => {
    await home.up({ nodes: 2 }, PROXIED);
    await expect(inject({ kind: 'pause', node: 7, forMs: 1 })).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
    const links = [{ from: 1, to: 9 }];
    const unknownNode = inject({ kind: 'partition', links, clog: false, forMs: 1 });
    await expect(unknownNode).rejects.toMatchObject({ code: 'NOT_FOUND' });
    const endless = inject({ kind: 'pause', node: 1, forMs: 10 ** 9 });
    await expect(endless).rejects.toMatchObject({ code: 'USAGE' });
  });

  it('stopping the cluster ends all faults', async () => {
    const supervisor = await home.up({ nodes: 2 }, PROXIED);
    const outcome = [
      inject({ kind: 'kill', node: 1, forMs: LONG_MS }),
      inject({ kind: 'pause', node: 2, forMs: LONG_MS }),
      inject({ kind: 'partition', links: [{ from: 1, to: 2 }], clog: true, forMs: LONG_MS }),
    ];
    await waitUntil('node 1 to exit', async () => (await nodeState(1)) === 'down');
    await supervisor.stop();
    await Promise.allSettled(outcome);
    expect(supervisor.view().nodes.map((node) => node.state)).toEqual(['down', 'down']);
  });
});
