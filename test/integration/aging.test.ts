import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { LOG_INDEX_BYTES_PER_ENTRY } from '../../src/config/memory.js';

let dir = '';
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-aging-'));
});
afterEach(() => rm(dir, { recursive: true, force: true }));

/** At this small scale, compiled code and the slack of the caches add about as much again. */
const MAX_BYTES_PER_WRITE = 2 * LOG_INDEX_BYTES_PER_ENTRY;

it.each(['the WAL of one shard', 'the WAL of 100 shards', 'the log of the memory engine'])(
  '%s keeps no object for each write',
  async (name) => {
    const { stdout } =
      await execa`${process.execPath} --expose-gc --import=tsx test/support/age-storage.ts ${name} ${dir}`;
    expect(Math.max(...JSON.parse(stdout))).toBeLessThan(MAX_BYTES_PER_WRITE);
  },
);
