import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { acquireLock } from '../../src/common/lockfile.js';
import { checkLiveness, identifyProcess, isAlive } from '../../src/common/platform.js';
import { needsLinux } from '../support/platform.js';

let dir: string;
let path: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-lock-'));
  path = join(dir, 'LOCK');
});
afterEach(() => rm(dir, { recursive: true }));

/** Returns the identity of a process that has exited. */
async function deadProcess(): Promise<ReturnType<typeof identifyProcess>> {
  const child = spawn(process.execPath, ['-e', 'setInterval(() => {}, 1000)']);
  await once(child, 'spawn');
  const identity = identifyProcess(child.pid as number);
  expect(isAlive(identity)).toBe(true);
  child.kill('SIGKILL');
  await once(child, 'exit');
  return identity;
}

async function mustAcquire() {
  const result = await acquireLock(path);
  if (result.kind !== 'held') throw new Error(`held by ${result.holder.pid}`);
  return result.lock;
}

describe('lock file', () => {
  it('is exclusive and non-reentrant until released', async () => {
    const lock = await mustAcquire();
    expect(await acquireLock(path)).toMatchObject({ kind: 'in-use', holder: { pid: process.pid } });
    await lock.release();
    await (await mustAcquire()).release();
    expect(await readdir(dir)).toEqual([]);
  });

  it('is acquired by exactly one contender after its holder is killed', async () => {
    for (let round = 0; round < 5; round += 1) {
      await writeFile(path, JSON.stringify({ ...(await deadProcess()), nonce: 'x' }));
      const results = await Promise.all(Array.from({ length: 20 }, () => acquireLock(path)));
      const held = results.filter((result) => result.kind === 'held');
      expect(held).toHaveLength(1);
      if (held[0]?.kind === 'held') await held[0].lock.release();
      expect(await readdir(dir)).toEqual([]);
    }
  });

  it('detects PID reuse', async () => {
    const identity = identifyProcess(process.pid);
    const earlier = { ...identity, startTicks: 1, startedAt: 1 };
    expect([identity, earlier].map(checkLiveness)).toEqual(['same', 'gone']);
    await writeFile(path, JSON.stringify(earlier));
    await (await mustAcquire()).release();
  });

  it('recognizes holders in other containers and hosts', async (context) => {
    needsLinux(context, 'boot IDs and PID namespaces');
    const identity = identifyProcess(process.pid);
    expect(checkLiveness(identity)).toBe('same');
    expect(checkLiveness({ ...identity, host: 'renamed since' })).toBe('same');
    expect(checkLiveness({ ...identity, pidNamespace: 'pid:[1]' })).toBe('elsewhere');
    expect(checkLiveness({ ...identity, machineBoot: 'another' })).toBe('gone');
    const foreign = { ...identity, machineBoot: 'another', host: 'another' };
    expect(checkLiveness(foreign)).toBe('elsewhere');
    await writeFile(path, JSON.stringify(foreign));
    const held = await acquireLock(path, (holder) => checkLiveness(holder) !== 'gone');
    expect(held).toEqual({ kind: 'in-use', holder: foreign });
    await (await mustAcquire()).release();
  });

  it('recovers from crashes while breaking a stale lock', async () => {
    const dead = JSON.stringify({ ...(await deadProcess()), nonce: 'x' });
    await writeFile(path, dead);
    await writeFile(`${path}.break`, dead);
    await writeFile(`${path}.break.break`, dead);
    const lock = await mustAcquire();
    expect(JSON.parse(await readFile(path, 'utf8'))).toMatchObject({ pid: process.pid });
    await lock.release();
    expect(await readdir(dir)).toEqual([]);
  });

  it('treats an unparsable file as stale', async () => {
    await writeFile(path, '\0\0\0');
    await (await mustAcquire()).release();
  });

  it('does not remove another holder’s lock on release', async () => {
    const lock = await mustAcquire();
    await writeFile(path, JSON.stringify({ ...identifyProcess(process.pid), nonce: 'other' }));
    await lock.release();
    expect(await readdir(dir)).toEqual(['LOCK']);
  });
});
