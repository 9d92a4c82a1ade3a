import { readdir } from 'node:fs/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { planCluster } from '../../src/launcher/plan.js';
import { readRecord } from '../../src/launcher/record.js';
import { loadClusterSpec } from '../../src/launcher/spec.js';
import { Supervisor } from '../../src/launcher/supervisor.js';
import { FAKE_SERVE, TestHome } from './support.js';

let home: TestHome;
beforeEach(async () => {
  home = await TestHome.create();
  vi.stubEnv('TMPDIR', home.path);
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await home.dispose();
});

it('stopping at the very beginning of startup leaves a stopped cluster and no socket', async () => {
  const spec = await loadClusterSpec({ env: {}, flags: { name: 't', nodes: 1, ports: 'auto' } });
  const plan = {
    ...planCluster(spec, null, { home: home.path, waitMs: 20_000 }),
    // The first property that the supervisor reads after taking the lock.
    get envFile() {
      void supervisor.stop();
      return null;
    },
  };
  const supervisor: Supervisor = new Supervisor({ plan, program: FAKE_SERVE, probe: home.probe });
  await expect(supervisor.start()).rejects.toMatchObject({ code: 'CANCELLED' });
  expect(readRecord(home.path, 't')).toMatchObject({ state: 'stopped', supervisor: null });
  expect(await readdir(home.path)).toEqual(['clusters']);
});
