/** What has to leave the process before it ends: real processes on pipes whose readers are slow. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  constants,
  mkdtempSync,
  openSync,
  readSync,
  rmSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type FakeNode, startFakeNode } from '../client/support/fake-node.js';

const PROGRAM = join(dirname(fileURLToPath(import.meta.url)), '..', '..', 'bin', 'dev.js');
/** Pages of 1000 keys, each less than what a stream calls full. */
const KEYS = 21_000;
const BYTES_OF_KEY = 15;
/** Between two reads of 4 KiB: the pipe empties more slowly than a process ends. */
const PAUSE_MS = 20;
const TIME_TO_END_MS = 500;

const keyOf = (i: number): string => `key:${String(i).padStart(10, '0')}`;

let node: FakeNode;
let folder: string;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'rkv-process-'));
  node = await startFakeNode();
  for (let i = 0; i < KEYS; i++) {
    node.store.data.set(keyOf(i), { value: Buffer.from('v'), revision: i + 1, expiresAt: null });
  }
});

afterAll(async () => {
  await node.close();
  rmSync(folder, { recursive: true });
});

const environment = () => ({ ...process.env, RKV_ENDPOINTS: node.address });

const rkv = (stdio: ('ignore' | 'pipe' | number)[], ...argv: string[]): ChildProcess =>
  spawn(process.execPath, ['--import', 'tsx', PROGRAM, ...argv], {
    stdio,
    env: environment(),
  });

/** Leaves the processors to the processes that are waited for. */
async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await delay(10);
}

/** A pipe as a shell makes it, its reader in this process. */
class Pipe {
  readonly #path = join(folder, 'pipe');
  readonly #reader: number;
  readonly writer: number;

  constructor() {
    execFileSync('mkfifo', [this.#path]);
    this.#reader = openSync(this.#path, constants.O_RDONLY | constants.O_NONBLOCK);
    this.writer = openSync(this.#path, constants.O_WRONLY | constants.O_NONBLOCK);
    rmSync(this.#path);
  }

  /** Until not one byte more goes in. Returns how many there are now. */
  fill(): number {
    let bytes = 0;
    for (const size of [4096, 1]) {
      for (;;) {
        try {
          bytes += writeSync(this.writer, Buffer.alloc(size));
        } catch {
          break;
        }
      }
    }
    return bytes;
  }

  /** What is there, at most 4 KiB; null: nothing now, empty: nothing ever more. */
  read(): Buffer | null {
    const piece = Buffer.alloc(4096);
    try {
      return piece.subarray(0, readSync(this.#reader, piece));
    } catch {
      return null;
    }
  }

  /** All that comes until no writer is left, with pauses. */
  async readSlowly(): Promise<Buffer> {
    const pieces: Buffer[] = [];
    for (;;) {
      const piece = this.read();
      if (piece?.length === 0) return Buffer.concat(pieces);
      if (piece !== null) pieces.push(piece);
      await delay(PAUSE_MS);
    }
  }

  close(): void {
    closeSync(this.#reader);
  }
}

/**
 * Its stdout is a full pipe, and so is its stderr; both are read once it has ended, or has had time
 * to end although nobody reads.
 */
async function runUnread(...argv: string[]): Promise<{ code: number; out: Buffer; err: string }> {
  const pipes = [new Pipe(), new Pipe()] as const;
  const before = pipes.map((pipe) => pipe.fill());
  const asked = node.requests.length;
  const child = rkv(['ignore', ...pipes.map((pipe) => pipe.writer)], ...argv);
  const ended = once(child, 'exit');
  for (const pipe of pipes) closeSync(pipe.writer);
  await until(() => node.requests.length > asked || child.exitCode !== null);
  await Promise.race([delay(TIME_TO_END_MS), ended]);
  const [out, err] = await Promise.all(pipes.map((pipe) => pipe.readSlowly()));
  for (const pipe of pipes) pipe.close();
  return {
    code: (await ended)[0],
    out: (out as Buffer).subarray(before[0]),
    err: (err as Buffer).subarray(before[1]).toString(),
  };
}

it('a slow reader gets every byte of a scan', async () => {
  const { code, out } = await runUnread('scan', '--keys-only', '-0');
  expect(code).toBe(0);
  expect(out.length).toBe(KEYS * BYTES_OF_KEY);
  expect(out.subarray(-BYTES_OF_KEY).toString()).toBe(`${keyOf(KEYS - 1)}\0`);
});

it('a slow reader gets a small result, and an error', async () => {
  expect(await runUnread('get', keyOf(1))).toMatchObject({ code: 0, out: Buffer.from('v\n') });
  node.setHandler((_request, answer) => answer({ kind: 'failed', code: 'WRONG_TYPE' }));
  const { code, err } = await runUnread('get', keyOf(1));
  node.setHandler(null);
  expect([code, err]).toEqual([1, 'rkv: the key holds another kind of value\n']);
});

it('a reader that has seen enough ends it at once', async () => {
  const pipe = new Pipe();
  const child = rkv(['ignore', pipe.writer, 'ignore'], 'scan');
  const ended = once(child, 'exit');
  closeSync(pipe.writer);
  await until(() => (pipe.read()?.length ?? 0) > 0 || child.exitCode !== null);
  pipe.close();
  expect(await ended).toEqual([141, null]);
});

it('help and version are asked for in any of the usual ways', () => {
  const said = (...argv: string[]): string =>
    execFileSync(process.execPath, ['--import', 'tsx', PROGRAM, ...argv], { encoding: 'utf8' });
  const help = said('cluster', 'up', '--help');
  expect(help).toContain('USAGE');
  expect(said('help', 'cluster', 'up')).toBe(help);
  expect(said('cluster', 'up', '-h')).toBe(help);
  expect(said('version')).toBe(said('--version'));
});

it('a folder behind stdin is no empty value', async () => {
  const stdin = openSync(folder, 'r');
  const asked = node.requests.length;
  const child = rkv([stdin, 'ignore', 'ignore'], 'set', keyOf(1), '-');
  closeSync(stdin);
  expect(await once(child, 'exit')).toEqual([2, null]);
  expect(node.requests.length).toBe(asked);
});

describe('a full disk behind stdout is one line on stderr, exit 5', () => {
  const LINE = /^rkv: the output cannot be written: (no space left|file too large)[^\n]*\n$/;

  async function ended(child: ChildProcess): Promise<[number, string]> {
    let err = '';
    child.stderr?.on('data', (bytes: Buffer) => {
      err += bytes;
    });
    const [code] = await once(child, 'close');
    return [code, err];
  }

  it('when nothing can be written', async () => {
    const full = openSync('/dev/full', 'w');
    const child = rkv(['ignore', full, 'pipe'], 'get', '--help');
    closeSync(full);
    expect(await ended(child)).toEqual([5, expect.stringMatching(LINE)]);
  });

  it('and no script is told to ask again for what was done', async () => {
    const full = openSync('/dev/full', 'w');
    const child = rkv(['ignore', full, 'pipe'], 'get', '--help', '--json');
    closeSync(full);
    const [code, err] = await ended(child);
    expect(code).toBe(5);
    expect(JSON.parse(err)).toMatchObject({
      error: { code: 'OUTPUT_LOST', kind: 'unknown', retryable: false, exitCode: 5 },
    });
  });

  it('when a part can be written', async () => {
    // The limit of a file's size stands for the disk's: 1 MiB, in blocks of 512 bytes.
    const path = join(folder, 'file');
    writeFileSync(path, '');
    truncateSync(path, 2 ** 20 - 100);
    const file = openSync(path, 'a');
    const words = [process.execPath, '--import', 'tsx', PROGRAM, 'scan', '--limit', '100'];
    const child = spawn('sh', ['-c', 'ulimit -f 2048; exec "$@"', 'sh', ...words], {
      stdio: ['ignore', file, 'pipe'],
      env: environment(),
    });
    closeSync(file);
    expect(await ended(child)).toEqual([5, expect.stringMatching(LINE)]);
  });
});
