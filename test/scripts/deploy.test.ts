/** Input validation of deploy.sh, which happens before it contacts any host. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { ROOT } from '../../scripts/lib/paths.js';
import { needsUnix } from '../support/platform.js';

beforeEach((context) => needsUnix(context, 'bash'));

function deploy(inventory: string, args: string) {
  const cwd = mkdtempSync(join(tmpdir(), 'rkv-deploy-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(join(cwd, 'hosts'), inventory);
  const result = spawnSync(join(ROOT, 'scripts/deploy.sh'), args.split(' '), {
    cwd,
    encoding: 'utf8',
  });
  expect(readdirSync(cwd)).toEqual(['hosts']);
  return result;
}

it('accepts the example inventory', () => {
  const example = readFileSync(join(ROOT, 'configs/inventory.txt'), 'utf8');
  const { status, stdout } = deploy(example, 'prepare hosts --package hosts --dry-run');
  expect(status).toBe(0);
  expect(stdout).toContain('Create a certificate for db3.example.net');
});

it.each([
  { inventory: '# empty', error: 'hosts lists no nodes' },
  { inventory: '1 db1', error: 'hosts:1: expected ID HOST ZONE' },
  { inventory: '65536 db1 a', error: 'invalid node ID' },
  { inventory: '1 db1 a\r\n1 db2 b', error: 'hosts:2: node 1 is listed twice' },
  { inventory: '1 db1 a\n2 db1 b', error: 'db1 is listed twice' },
  { inventory: '1 $(id) a', error: 'not a DNS name' },
  { inventory: '1 db1 a -oProxyCommand=id', error: 'invalid ssh destination' },
  { inventory: 'dataDir: /data', error: 'dataDir is set by this script' },
  { args: 'install hosts', error: '--package must name a tarball' },
  { args: 'restart hosts --dryrun', error: 'unknown option --dryrun' },
  { args: 'restart hosts --timeout', error: '--timeout needs a value' },
])('rejects bad input: $error', ({ inventory = '1 db1 a', args = 'restart hosts', error }) => {
  expect(deploy(inventory, args)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining(error),
  });
});
