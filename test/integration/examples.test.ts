/** Runs the examples as their headers describe. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { PROJECT, useSandbox } from './support.js';
import { grpcEndpoints } from './writers.js';

const sandbox = useSandbox('all');
let endpoints: string;
beforeAll(async () => {
  endpoints = grpcEndpoints(await sandbox.up()).join(',');
});

const TSX = [process.execPath, '--import', 'tsx'];
const RKV = `${process.execPath} ${join(PROJECT, 'bin', 'run.js')}`;

function run(...words: readonly string[]): Promise<{ code: unknown; output: string }> {
  const [program = '', ...args] = words;
  const own = { RKV, RKV_ENDPOINTS: endpoints, TMPDIR: sandbox.temp, TSX_DISABLE_CACHE: '1' };
  const env = { ...process.env, ...own };
  return new Promise((resolve) => {
    execFile(program, args, { cwd: PROJECT, env }, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : error.code, output: stdout + stderr }),
    );
  });
}

it('visits.ts counts and lists visits', async () => {
  expect(await run(...TSX, 'examples/visits.ts')).toMatchObject({ code: 0 });
  const { code, output } = await run(...TSX, 'examples/visits.ts');
  expect(code, output).toBe(0);
  const keys = output.split('\n').map((line) => line.split(' ')[0]);
  expect(keys.sort()).toEqual(['', 'visit', 'visit:1', 'visit:2']);
});

it('embedded.test.ts passes', async () => {
  const { code, output } = await run(...TSX, 'examples/embedded.test.ts');
  expect(code, output).toBe(0);
  expect(output).toMatch(/pass 1/);
});

it('raft.ts converges, with one replica restored from a snapshot', async () => {
  const { code, output } = await run(...TSX, 'examples/raft.ts');
  expect(code, output).toBe(0);
  expect(output).toMatch(/replica \d is sent a snapshot/);
  const args = 'to be or not to be';
  expect(output.split('\n').slice(-4)).toEqual([`1: ${args}`, `2: ${args}`, `3: ${args}`, '']);
});

it('once.sh runs a command under a lock and releases it', async () => {
  const once = ['sh', 'examples/once.sh', 'job', '1m'];
  const inner = await run(...once, ...once, 'echo', 'twice');
  expect(inner).toEqual({ code: 0, output: 'another machine runs it\n' });
  expect(await run(...once, 'echo', 'ran')).toEqual({ code: 0, output: 'ran\n' });
  expect(await run(...once, 'false')).toMatchObject({ code: 1 });
});
