import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { defaultOptions } from '../../src/config/options.js';
import { childEnvironment, loadSpawn, startChild } from '../../src/launcher/child.js';
import { consecutivePorts } from '../../src/launcher/ports.js';

afterEach(() => vi.unstubAllEnvs());

describe('the environment of a node process', () => {
  it('has what the runtime reads before the first module runs', () => {
    vi.stubEnv('MALLOC_ARENA_MAX', undefined);
    expect(childEnvironment(defaultOptions({ threadPoolSize: 9 }))).toMatchObject({
      UV_THREADPOOL_SIZE: '9',
      MALLOC_ARENA_MAX: '2',
    });
  });

  it('leaves the number of heaps to who has set it', () => {
    vi.stubEnv('MALLOC_ARENA_MAX', '5');
    expect(childEnvironment(defaultOptions({})).MALLOC_ARENA_MAX).toBe('5');
  });

  it('has no options: they come as flags', () => {
    vi.stubEnv('RKV_FLUSH_BYTES', '1000000');
    expect(childEnvironment(defaultOptions({}))).not.toHaveProperty('RKV_FLUSH_BYTES');
  });
});

it('a process that cannot be started leaves the reason in the log of its node', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'rkv-child-'));
  const log = join(folder, 'node-1.log');
  const child = startChild(await loadSpawn(), {
    program: { execPath: join(folder, 'none'), args: [] },
    clusterName: 't',
    clusterId: 'c',
    options: {},
    node: { id: 1, labels: {}, dataDir: join(folder, 'node-1'), log, ports: null },
    ports: consecutivePorts(7410),
    membershipFlag: null,
    portWaitMs: 0,
    dialPeers: null,
  });
  expect(await child.exit).toMatchObject({ code: 127 });
  expect(JSON.parse(await readFile(log, 'utf8'))).toMatchObject({
    level: 50,
    node: 1,
    msg: expect.stringMatching(/^cannot start the process: .*ENOENT/),
  });
  await rm(folder, { recursive: true });
});
