/** examples/students, on three real processes. */
import { type ChildProcess, spawn } from 'node:child_process';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { kill, PROJECT, releaseBasePort, reserveBasePort, useSandbox, waitFor } from './support.js';

const sandbox = useSandbox('each');
const children: ChildProcess[] = [];
let basePort: number;

beforeEach(async () => {
  basePort = await reserveBasePort();
});
afterEach(() => {
  for (const child of children) child.kill();
  releaseBasePort(basePort);
});

function run(script: string, ...args: string[]): void {
  const env = {
    ...process.env,
    BASE_PORT: `${basePort}`,
    DATA_DIR: sandbox.path('data'),
    TMPDIR: sandbox.temp,
    TSX_DISABLE_CACHE: '1',
  };
  children.push(
    spawn(process.execPath, ['--import', 'tsx', `examples/students/${script}`, ...args], {
      cwd: PROJECT,
      env,
      stdio: ['ignore', 'ignore', 'inherit'],
    }),
  );
}

async function request(node: number, method: string, path: string, body?: unknown) {
  const response = await fetch(`http://127.0.0.1:${basePort + node}${path}`, {
    method,
    body: body === undefined ? null : JSON.stringify(body),
  });
  return { status: response.status, body: (await response.json()) as Record<string, number> };
}

const status = async (node: number) => (await request(node, 'GET', '/status')).body;
const waitUntilServing = (node: number) =>
  waitFor(
    `node ${node} to serve`,
    async () => (await request(node, 'GET', '/student/0')).status === 404,
  );

it('keeps a write when the leader dies, and catches the node up by snapshot', async () => {
  run('start.ts');
  for (const node of [1, 2, 3]) await waitUntilServing(node);
  const ann = { id: 1, name: 'Ann', score: 92 };
  expect(await request(1, 'POST', '/student', ann)).toEqual({ status: 201, body: ann });
  expect((await request(2, 'POST', '/student', ann)).status).toBe(409);
  expect((await request(3, 'POST', '/student', { id: 'x' })).status).toBe(400);

  const leader = (await status(1)).leader!;
  const survivor = (leader % 3) + 1;
  kill((await status(leader)).pid!);
  await waitUntilServing(survivor);
  expect((await request(survivor, 'GET', '/student/1')).body).toEqual(ann);
  for (let score = 1; score <= 60; score++) {
    expect((await request(survivor, 'PUT', '/student/1', { name: 'Ann', score })).status).toBe(200);
  }

  run('server.ts', `${leader}`);
  await waitUntilServing(leader);
  expect((await request(leader, 'GET', '/student/1')).body).toEqual({ ...ann, score: 60 });
  expect((await status(leader)).snapshotsInstalled).toBeGreaterThan(0);
  expect((await request(leader, 'DELETE', '/student/1')).status).toBe(200);
  expect((await request(survivor, 'GET', '/student/1')).status).toBe(404);
});
