/** A failed start reports its cause and leaves nothing behind that blocks the next one. */

import { mkdtemp, rename, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { freePort } from '../../scripts/lib/free-port.js';
import { type Clock, systemClock } from '../../src/common/clock.js';
import { silentLogger } from '../../src/common/logging/logger.js';
import { NO_FAULTS } from '../../src/config/launcher-ipc.js';
import { defaultOptions, type Options } from '../../src/config/options.js';
import {
  type Environment,
  type NodeObserver,
  systemEnvironment,
} from '../../src/node/environment.js';
import { FaultInjector } from '../../src/node/faults.js';
import { startNode } from '../../src/node/node.js';

let dir: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-start-'));
});
afterEach(() => rm(dir, { recursive: true }));

interface StartOptions {
  readonly options?: Partial<Options>;
  readonly faults?: FaultInjector;
  readonly environment?: Partial<Environment>;
}

function start({ options = {}, faults, environment = {} }: StartOptions = {}) {
  const all = defaultOptions({
    dataDir: dir,
    listenGrpc: '127.0.0.1:0',
    listenPeer: '127.0.0.1:0',
    listenRedis: 'off',
    listenRedisCluster: 'off',
    listenSentinel: 'off',
    listenHttp: 'off',
    diskReserveBytes: 4 * 1024 * 1024,
    ...options,
  });
  const membership = { bootstrap: null, join: null, labels: {} };
  const nodeOptions = { options: all, ...membership, ...(faults === undefined ? {} : { faults }) };
  return startNode(nodeOptions, silentLogger, { ...systemEnvironment, ...environment });
}

/** Returns the startup error, after asserting that no timer has leaked. */
async function failToStart(startOptions: StartOptions): Promise<unknown> {
  const timers = new Set<object>();
  const clock: Clock = {
    ...systemClock,
    after(ms, run) {
      const timer = systemClock.after(ms, () => {
        timers.delete(timer);
        run();
      });
      timers.add(timer);
      return {
        cancel() {
          timers.delete(timer);
          timer.cancel();
        },
      };
    },
  };
  const error = await start({
    ...startOptions,
    environment: { ...startOptions.environment, clock },
  }).catch((thrown) => thrown);
  expect(timers.size).toBe(0);
  return error;
}

describe('a start that fails', () => {
  it.each([
    'listenPeer',
    'listenGrpc',
    'listenRedis',
    'listenRedisCluster',
    'listenSentinel',
    'listenHttp',
  ] as const)('on a taken port (%s) can be retried in the same process', async (listener) => {
    // A stray connection from another test would keep `close` waiting.
    const other = createServer((socket) => socket.destroy());
    const port = await freePort();
    await new Promise<void>((resolve) => other.listen(port, '127.0.0.1', resolve));
    const options = { [listener]: `127.0.0.1:${port}` };
    expect(await failToStart({ options })).toMatchObject({ code: 'PORT_TAKEN', exitCode: 7 });
    await new Promise((resolve) => other.close(resolve));
    await (await start({ options })).stop();
  });

  it.each([
    ['store', 'db', 'the store was lost'],
    ['log', 'wal', 'the log has lost synced data'],
  ])('on a lost %s closes the WAL and the store', async (_, folder, message) => {
    await (await start()).stop();
    await rename(join(dir, folder), join(dir, 'away'));
    for (let times = 0; times < 2; times++) {
      const error = await failToStart({});
      expect(error).toMatchObject({ code: 'CORRUPT', exitCode: 8 });
      expect(error).toHaveProperty('message', expect.stringContaining(message));
    }
    await rm(join(dir, folder), { recursive: true });
    await rename(join(dir, 'away'), join(dir, folder));
    await (await start()).stop();
  });

  it('on a disk error during bootstrap does not hang', async () => {
    const faults = new FaultInjector();
    const observer: NodeObserver = {
      trace: () => undefined,
      raftStore: () => undefined,
      machine: (_, machine) => machine,
      log(log) {
        faults.set({ ...NO_FAULTS, disk: { kind: 'error' } });
        return log;
      },
    };
    const error = await failToStart({ faults, environment: { observer } });
    expect(error).toMatchObject({ code: 'STORAGE_FAILED', exitCode: 8 });
    await (await start()).stop();
  });
});
