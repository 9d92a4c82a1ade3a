/** Output, error messages and exit codes of the cluster and wal commands. */

import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Command } from '@oclif/core';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import ClusterDown from '../../commands/cluster/down.js';
import ClusterEnv from '../../commands/cluster/env.js';
import ClusterKill from '../../commands/cluster/kill.js';
import ClusterList from '../../commands/cluster/list.js';
import ClusterLogs from '../../commands/cluster/logs.js';
import ClusterRestart from '../../commands/cluster/restart.js';
import ClusterStatus from '../../commands/cluster/status.js';
import ClusterWait from '../../commands/cluster/wait.js';
import DataSet from '../../commands/set.js';
import WalDump from '../../commands/wal/dump.js';
import WalVerify from '../../commands/wal/verify.js';
import { exampleCommand } from '../../src/cli/cluster-up.js';
import { RECORD_FORMAT } from '../../src/launcher/record.js';
import { encodeSegmentHeader, FORMAT_VERSION, newHeader } from '../../src/storage/wal/format.js';
import { runCommand } from './support/run.js';

let home: string;
beforeEach(async () => {
  home = await mkdtemp(join(tmpdir(), 'rkv-cli-'));
  process.env.RKV_HOME = home;
  // Never connect to a real node that happens to run on this machine.
  process.env.RKV_ENDPOINTS = '127.0.0.1:1';
});
afterEach(async () => {
  delete process.env.RKV_HOME;
  delete process.env.RKV_ENDPOINTS;
  await rm(home, { recursive: true });
});

describe('cluster commands', () => {
  it.each<[string, typeof Command, string[], number, string]>([
    ['status', ClusterStatus, [], 3, "no local cluster 'default' is running"],
    ['status of an unknown cluster', ClusterStatus, ['--name', 'x'], 3, 'rkv cluster up --name x'],
    ['down', ClusterDown, ['--cluster', 'x'], 3, "no local cluster 'x' is running"],
    ['env', ClusterEnv, [], 3, 'no local cluster'],
    ['wait', ClusterWait, [], 3, 'no local cluster'],
    ['logs', ClusterLogs, [], 3, 'no local cluster'],
    ['restart with an invalid node ID', ClusterRestart, ['one'], 2, "invalid node ID 'one'"],
    ['kill with an invalid node ID', ClusterKill, ['one'], 2, "invalid node ID 'one'"],
    [
      'kill with an unknown signal',
      ClusterKill,
      ['1', '--signal', 'NOPE'],
      2,
      "unknown signal 'NOPE'",
    ],
    ['kill without a node', ClusterKill, [], 2, 'Missing 1 required arg'],
    ['a name that is a path', ClusterStatus, ['--name', '../x'], 2, "invalid cluster name '../x'"],
    [
      'wait with an invalid timeout',
      ClusterWait,
      ['--timeout', 'soon'],
      2,
      "invalid duration 'soon'",
    ],
  ])('%s', async (_, command, argv, code, message) => {
    const result = await runCommand(command, argv);
    expect(result).toMatchObject({ code, stdout: '' });
    expect(result.stderr).toContain(message);
    expect(result.stderr.trimEnd().split('\n')).toHaveLength(1);
  });

  it('logs prefixes each line with its node, except with --json', async () => {
    const dir = join(home, 'clusters', 'default');
    await mkdir(dir, { recursive: true });
    const stopped = { addresses: null, ports: null, process: null };
    const nodes = [1, 2].map((id) => ({
      ...stopped,
      id,
      dataDir: `${id}`,
      log: join(dir, `${id}`),
    }));
    for (const { id, log } of nodes) await writeFile(log, `{"node":${id}}\n`);
    const record = {
      format: RECORD_FORMAT,
      name: 'default',
      nodes,
      supervisor: null,
      control: null,
    };
    await writeFile(join(dir, 'cluster.json'), JSON.stringify(record));
    expect((await runCommand(ClusterLogs, [])).stdout).toBe(
      'node-1 | {"node":1}\nnode-2 | {"node":2}\n',
    );
    expect((await runCommand(ClusterLogs, ['--json'])).stdout).toBe('{"node":1}\n{"node":2}\n');
  });

  it('status shows ports and log paths within 80 columns', async () => {
    const dir = join(home, 'clusters', 'default');
    await mkdir(dir, { recursive: true });
    const ports = { grpc: 7410, redis: 7411, peer: 7413, redisCluster: 7414, sentinel: 7415 };
    const node = { id: 1, dataDir: '1', log: join(dir, 'node-1.log'), ports };
    const nodes = [{ ...node, addresses: null, process: null }];
    const record = {
      format: RECORD_FORMAT,
      name: 'default',
      nodes,
      supervisor: null,
      control: null,
    };
    await writeFile(join(dir, 'cluster.json'), JSON.stringify(record));
    const { stdout } = await runCommand(ClusterStatus, ['-o', 'table']);
    expect(stdout.replaceAll(dir, 'FOLDER')).toMatchInlineSnapshot(`
      "default  stopped
      NODE  STATE  PID  HOST       GRPC  REDIS  HTTP  PEER  SENTINEL  RESTARTS
      1     down   -    127.0.0.1  7410  7411   -     7413  7415      0
      redis   Cluster clients on 7414
      redis   Sentinel master 'mymaster'
      folder  FOLDER
      logs    FOLDER/node-*.log
      "
    `);
    expect(JSON.parse((await runCommand(ClusterStatus, [])).stdout).nodes[0].log).toBe(node.log);
  });

  it('up suggests a valid command for any cluster name', async () => {
    for (const name of ['default', 'example']) {
      const [program, command, ...argv] = exampleCommand(name).split(' ');
      expect([program, command]).toEqual(['rkv', 'set']);
      const result = await runCommand(DataSet, argv);
      // Exit code 3 (unreachable) shows that the arguments were parsed.
      expect(result).toMatchObject({ code: 3, stdout: '' });
    }
  });

  it('list is empty when there are no clusters', async () => {
    const result = await runCommand(ClusterList, ['--json']);
    expect(result).toEqual({ code: 0, stdout: '{"clusters":[]}\n', stderr: '' });
  });
});

describe('wal commands', () => {
  it.each<[string, typeof Command]>([
    ['verify', WalVerify],
    ['dump', WalDump],
  ])('%s rejects a directory without a WAL', async (_, command) => {
    const missing = await runCommand(command, [join(home, 'none')]);
    expect(missing).toMatchObject({ code: 2, stdout: '' });
    expect(missing.stderr).toContain('cannot read the directory');
    const empty = await runCommand(command, [home]);
    expect(empty).toMatchObject({ code: 2, stdout: '' });
    expect(empty.stderr).toContain('no WAL found in');
    await writeFile(join(home, 'other.wal'), '');
    expect(await runCommand(command, [home])).toEqual(empty);
    await writeFile(join(home, 'wal'), '');
    const file = await runCommand(command, [home]);
    expect(file).toMatchObject({ code: 2, stdout: '' });
    expect(file.stderr).toContain('cannot read the directory');
  });

  it.each<[string, typeof Command]>([
    ['verify', WalVerify],
    ['dump', WalDump],
  ])('%s exits with the same code as a node starting on that WAL', async (_, command) => {
    const segment = join(home, '000000000001.wal');
    const position = { number: 1, firstSequence: 1, repeatsLastFrame: false };
    const header = newHeader({ clusterId: 'c', nodeId: 1 }, position);
    await writeFile(segment, encodeSegmentHeader({ ...header, version: FORMAT_VERSION + 1 }));
    const newer = await runCommand(command, [home]);
    expect(newer).toMatchObject({ code: 7, stdout: '' });
    expect(newer.stderr).toContain(`format version ${FORMAT_VERSION + 1}`);
    await rm(segment);
    await mkdir(segment);
    expect(await runCommand(command, [home])).toMatchObject({ code: 8, stdout: '' });
  });

  it('reject the WAL of a running node', async () => {
    const { acquireLock } = await import('../../src/common/lockfile.js');
    await mkdir(join(home, 'wal'));
    await writeFile(join(home, 'wal', '000000000001.wal'), '');
    const lock = await acquireLock(join(home, 'LOCK'));
    const result = await runCommand(WalVerify, [home]);
    if (lock.kind === 'held') await lock.lock.release();
    expect(result).toMatchObject({ code: 7, stdout: '' });
    expect(result.stderr).toContain(`running as process ${process.pid}`);
  });

  it('verify reports the location of corruption and exits with 8', async () => {
    await writeFile(join(home, '000000000001.wal'), Buffer.alloc(8192, 1));
    const result = await runCommand(WalVerify, [home, '--json']);
    expect(result).toMatchObject({ code: 8, stdout: '' });
    const { error } = JSON.parse(result.stderr) as { error: { code: string; message: string } };
    expect(error.code).toBe('CORRUPT');
    expect(error.message).toContain('000000000001.wal at byte 0');
  });
});
