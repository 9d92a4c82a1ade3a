import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterEach, describe, expect, it, vi } from 'vitest';
import {
  childEnvironment,
  loadSpawn,
  resolveExecArgs,
  resolveNodeOptions,
  startChild,
} from '../../src/launcher/child.js';
import { consecutivePorts } from '../../src/launcher/ports.js';
import { IS_WINDOWS } from '../support/platform.js';

afterEach(() => vi.unstubAllEnvs());

describe('the environment of a node process', () => {
  it('sets the thread pool size and the malloc options', () => {
    vi.stubEnv('MALLOC_ARENA_MAX', undefined);
    vi.stubEnv('MALLOC_MMAP_THRESHOLD_', undefined);
    expect(childEnvironment()).toMatchObject({
      UV_THREADPOOL_SIZE: '16',
      MALLOC_ARENA_MAX: '2',
      MALLOC_MMAP_THRESHOLD_: '131072',
    });
  });

  it('keeps an existing MALLOC_ARENA_MAX', () => {
    vi.stubEnv('MALLOC_ARENA_MAX', '5');
    expect(childEnvironment().MALLOC_ARENA_MAX).toBe('5');
  });

  it('omits option variables', () => {
    vi.stubEnv('RKV_FLUSH_BYTES', '1000000');
    expect(childEnvironment()).not.toHaveProperty('RKV_FLUSH_BYTES');
  });
});

it("a spawn failure is written to the node's log", async ({ skip }) => {
  skip(IS_WINDOWS, 'execa leaves a missing program for cmd.exe to report');
  const dir = await mkdtemp(join(tmpdir(), 'rkv-child-'));
  const log = join(dir, 'node-1.log');
  const child = startChild(await loadSpawn(), {
    program: { execPath: join(dir, 'none'), args: [] },
    options: {},
    node: {
      id: 1,
      labels: {},
      dataDir: join(dir, 'node-1'),
      log,
      ports: consecutivePorts(7410),
      addresses: null,
      process: null,
    },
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
  await rm(dir, { recursive: true });
});

const TSX_PATH = resolve('node_modules/tsx/dist/loader.mjs');
const TSX = IS_WINDOWS ? pathToFileURL(TSX_PATH).href : TSX_PATH;

it('makes module and file paths absolute and leaves other flags unchanged', () => {
  const args = [
    '--import',
    'tsx',
    '--require=./bin/run.js',
    '--env-file',
    '.env',
    '--stack-size=9',
  ];
  expect(resolveExecArgs(args)).toEqual([
    '--import',
    TSX,
    `--require=${resolve('bin/run.js')}`,
    '--env-file',
    resolve('.env'),
    '--stack-size=9',
  ]);
  const unchanged = ['--import', 'data:text/javascript,', '-r', './none.js', `--import=${TSX}`];
  expect(resolveExecArgs(unchanged)).toEqual(unchanged);
});

it('resolves paths in NODE_OPTIONS', () => {
  const tsx = TSX.includes(' ') ? JSON.stringify(TSX) : TSX;
  expect(resolveNodeOptions('--import tsx  --no-warnings')).toBe(`--import ${tsx} --no-warnings`);
  expect(resolveNodeOptions('--import "tsx" --title="a  b"')).toBe(
    `--import ${tsx} "--title=a  b"`,
  );
  expect(resolveNodeOptions('')).toBe('');
});
