import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { homedir, tmpdir } from 'node:os';
import { join, resolve as resolvePath } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { identifyProcess } from '../../src/common/platform.js';
import { localSecurity, resolveEndpoints } from '../../src/launcher/endpoints.js';
import { rkvHome } from '../../src/launcher/home.js';
import { portsForNode } from '../../src/launcher/ports.js';
import { type ClusterRecord, RECORD_FORMAT, writeRecord } from '../../src/launcher/record.js';
import { needsUnix } from '../support/platform.js';

let home: string;
beforeEach(async () => {
  home = await mkdtemp(join(tmpdir(), 'rkv-endpoints-'));
});
afterEach(() => rm(home, { recursive: true }));

async function record(name: string, base: number, changes: Partial<ClusterRecord> = {}) {
  await mkdir(join(home, 'clusters', name), { recursive: true });
  await writeRecord(home, {
    format: RECORD_FORMAT,
    name,
    clusterId: 'c',
    createdAt: '2026-01-01T00:00:00Z',
    options: {},
    nodes: [1, 2].map((id) => ({
      id,
      labels: {},
      dataDir: '/d',
      log: '/l',
      ports: portsForNode(base, id),
      addresses: null,
      process: null,
    })),
    bootstrapped: true,
    state: 'running',
    supervisor: identifyProcess(process.pid),
    control: null,
    readyFile: null,
    ...changes,
  });
}

const resolve = (flags = {}, env = {}) => resolveEndpoints(flags, { RKV_HOME: home, ...env });

describe('resolveEndpoints', () => {
  it('prefers flags, then environment variables, then the default cluster', async () => {
    await record('default', 7400);
    await record('five', 7500);
    await record('six', 7600);
    const everything = { RKV_ENDPOINTS: 'b:2', RKV_CLUSTER: 'six' };
    expect(await resolve({ endpoints: 'a:1, a:2', cluster: 'five' }, everything)).toEqual([
      'a:1',
      'a:2',
    ]);
    expect(await resolve({}, everything)).toEqual(['b:2']);
    expect(await resolve({ cluster: 'five' }, { RKV_CLUSTER: 'six' })).toEqual([
      '127.0.0.1:7510',
      '127.0.0.1:7520',
    ]);
    expect(await resolve({}, { RKV_CLUSTER: 'six' })).toEqual(['127.0.0.1:7610', '127.0.0.1:7620']);
    expect(await resolve()).toEqual(['127.0.0.1:7410', '127.0.0.1:7420']);
  });

  it('falls back to the default endpoint if the default cluster is not running', async () => {
    expect(await resolve()).toEqual(['127.0.0.1:7410']);
    await record('default', 7700, {
      supervisor: { ...identifyProcess(process.pid), startTicks: 1, startedAt: 1 },
    });
    expect(await resolve()).toEqual(['127.0.0.1:7410']);
    await record('default', 7700, { supervisor: null });
    expect(await resolve()).toEqual(['127.0.0.1:7410']);
  });

  it('rejects a named cluster that is not running, with a hint', async () => {
    await record('old', 7500, { supervisor: null });
    for (const name of ['old', 'never']) {
      await expect(resolve({ cluster: name })).rejects.toMatchObject({
        code: 'NO_CLUSTER',
        exitCode: 3,
        message: `no local cluster '${name}' is running`,
        details: { hint: `rkv cluster up --name ${name}` },
      });
    }
  });

  it('rejects invalid endpoint lists and cluster names', async () => {
    await expect(resolve({ endpoints: '' })).rejects.toMatchObject({ exitCode: 2 });
    await expect(resolve({ endpoints: 'localhost' })).rejects.toMatchObject({ exitCode: 2 });
    await expect(resolve({ cluster: '../etc' })).rejects.toMatchObject({ exitCode: 2 });
  });
});

describe('home', () => {
  it('is RKV_HOME, else XDG, else below ~/.local/state', () => {
    expect(rkvHome({ RKV_HOME: '/a', XDG_STATE_HOME: '/b', HOME: '/c' })).toBe(resolvePath('/a'));
    expect(rkvHome({ XDG_STATE_HOME: '/b', HOME: '/c' })).toBe(resolvePath('/b/rkv'));
    expect(rkvHome({ HOME: home })).toBe(join(home, '.local/state/rkv'));
    expect(rkvHome({})).toBe(join(homedir(), '.local/state/rkv'));
  });

  it('is a temporary directory if HOME is not writable', (context) => {
    needsUnix(context, '/dev/null');
    expect(rkvHome({ HOME: '/dev/null' })).toBe(join(tmpdir(), `rkv-user-${process.getuid?.()}`));
  });
});

it("gives a local cluster's password only to its own running nodes", async () => {
  const options = { adminPasswordFile: join(home, 'password') };
  await writeFile(options.adminPasswordFile, 'secret\n');
  const securityFor = (...endpoints: string[]) => localSecurity(endpoints, {}, { RKV_HOME: home });
  await record('default', 7400, { options });
  expect(await securityFor('localhost:7420')).toEqual({ password: 'secret' });
  expect(await securityFor('127.0.0.1:7410', 'db1:7410')).toEqual({});
  await record('default', 7400, { options, supervisor: null });
  expect(await securityFor('127.0.0.1:7410')).toEqual({});
});
