/** Confirmation prompts for destructive commands. */

import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import ClusterPrune from '../../commands/cluster/prune.js';
import { prompt } from '../../src/cli/prompt.js';
import { clusterDir } from '../../src/launcher/home.js';
import { RECORD_FORMAT } from '../../src/launcher/record.js';
import { runCommand } from './support/run.js';

const CTRL_C = '\u0003';
const CTRL_D = '\u0004';
const originalStderrIsTTY = process.stderr.isTTY;

let home: string;
beforeEach(async () => {
  home = await mkdtemp(join(tmpdir(), 'rkv-ask-'));
  process.env.RKV_HOME = home;
  await mkdir(clusterDir(home, 'old'), { recursive: true });
  const record = {
    format: RECORD_FORMAT,
    name: 'old',
    clusterId: 'c',
    nodes: [],
    supervisor: null,
  };
  await writeFile(
    join(clusterDir(home, 'old'), 'cluster.json'),
    JSON.stringify({ ...record, control: null, readyFile: null }),
  );
});
afterEach(async () => {
  delete process.env.RKV_HOME;
  process.stderr.isTTY = originalStderrIsTTY;
  vi.restoreAllMocks();
  await rm(home, { recursive: true });
});

/** Fakes a terminal and types `keys` into it. */
function press(keys: string, stderrIsTTY = true): PassThrough {
  const terminal = Object.assign(new PassThrough(), { isTTY: true, setRawMode: () => undefined });
  vi.spyOn(process, 'stdin', 'get').mockReturnValue(terminal as never);
  process.stderr.isTTY = stderrIsTTY;
  terminal.write(keys);
  return terminal;
}

const clusterExists = (): boolean => existsSync(clusterDir(home, 'old'));

it.each(['table', 'json', 'yaml'])('prune -o %s prompts on stderr', async (format) => {
  press('n\r');
  const refused = await runCommand(ClusterPrune, ['-o', format]);
  expect(refused.code).toBe(0);
  expect(refused.stderr).toContain('Delete old, including all data? [y/N]');
  expect(refused.stdout).not.toContain('[y/N]');
  expect(clusterExists()).toBe(true);
  press('y\r');
  await runCommand(ClusterPrune, ['-o', format]);
  expect(clusterExists()).toBe(false);
});

it('prune requires --force if stderr is not a terminal', async () => {
  press('', false);
  expect(await runCommand(ClusterPrune, ['--json'])).toMatchObject({ code: 2, stdout: '' });
  expect(clusterExists()).toBe(true);
  expect(await runCommand(ClusterPrune, ['--json', '--force'])).toEqual({
    code: 0,
    stdout: '{"removed":["old"],"found":["old"]}\n',
    stderr: '',
  });
});

it.each(['n\n', 'y\n', ''])('prune requires --force if stdin is a pipe with %j', async (input) => {
  Object.assign(press(input), { isTTY: undefined });
  const result = await runCommand(ClusterPrune, []);
  expect(result).toMatchObject({ code: 2, stderr: expect.stringContaining('--force') });
  expect(await runCommand(ClusterPrune, ['--dry-run'])).toMatchObject({ code: 0 });
  expect(clusterExists()).toBe(true);
});

it('Ctrl-D declines', async () => {
  press(CTRL_D);
  expect(await runCommand(ClusterPrune, [])).toMatchObject({ code: 0, stdout: 'kept old\n' });
  expect(clusterExists()).toBe(true);
});

it('Ctrl-C exits with 130', async () => {
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  const terminal = press(CTRL_C);
  const code = await new Promise((resolve) => {
    vi.spyOn(process, 'exit').mockImplementation(resolve as never);
    void prompt('? ');
  });
  expect(code).toBe(130);
  terminal.end();
});
