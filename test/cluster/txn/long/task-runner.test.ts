/** When a worker keeps the result of a speculative run, and when it runs the handler again. */

import { expect, it } from 'vitest';
import { SUPPORTED_VERSIONS } from '../../../../src/api/cluster-versions.js';
import { encodeRequestInSteps } from '../../../../src/cluster/peers/forward-codec.js';
import { AttemptClock } from '../../../../src/cluster/txn/attempt-clock.js';
import type { Answer, Call } from '../../../../src/cluster/txn/long/protocol.js';
import { taskRunner } from '../../../../src/cluster/txn/long/task-runner.js';
import { ByteReader } from '../../../../src/common/byte-codec.js';
import { runToEnd } from '../../../../src/common/steps.js';
import { epochMs } from '../../../../src/common/time.js';
import { keyIdName } from '../../../../src/kv/entry/intent.js';
import { readResultInSteps } from '../../../../src/kv/entry/reply.js';
import { NONE, STRING } from '../../../../src/kv/handler/txn.js';
import type { Revision } from '../../../../src/shard/ids.js';
import { request } from './fake-long-commands.js';

const revision = 1 as Revision;
const countKeys = (count: number) =>
  `local found = 0 for i = 1, ${count} do found = found + redis.call('exists', 'k' .. i) end`;

/**
 * Runs a script, starting at a time of one second.
 *
 * @param stored - The only key that exists.
 * @param batchLockTime - The time from which the locks of a batch of keys count.
 */
function run(script: string, { stored = '', batchLockTime = 1000 } = {}) {
  const time = new AttemptClock({
    notBefore: epochMs(1000),
    takesLocks: true,
    staging: 'none',
    horizonMs: 0,
  });
  const seen = { reply: null as unknown, runs: 1, acquiredKeys: 0, stagedKeys: 0 };
  const callBlocking = (call: Call): Answer => {
    if (call.kind === 'output')
      seen.reply = runToEnd(readResultInSteps(new ByteReader(call.encoded))).reply;
    if (call.kind === 'stage') seen.stagedKeys += call.chunks.flatMap(({ keys }) => keys).length;
    if (call.kind !== 'start' && call.kind !== 'acquire' && call.kind !== 'rerun') return true;
    time.onObserved(call.stableUntil ?? Infinity);
    if (call.kind === 'rerun') {
      seen.runs++;
      time.onRerun(call.reason);
    }
    const items = call.kind === 'rerun' ? [] : call.items;
    seen.acquiredKeys += items.length;
    if (items.length > 1) time.onLocked(false, epochMs(batchLockTime));
    const results = items.map(({ key }) => {
      const type = keyIdName(key) === stored ? STRING : NONE;
      const snapshot = {
        type,
        revision,
        expiresAt: null,
        size: 0,
        tree: null,
        value: null,
        absence: null,
      };
      return { snapshot, pages: [] };
    });
    return { now: time.now, isOutdated: time.isOutdated, revision, results };
  };
  taskRunner({ callBlocking, usedBytes: () => 0, collectGarbage: () => undefined })({
    request: runToEnd(encodeRequestInSteps(request('eval', script, 0))),
    logsIntent: true,
    streams: false,
    seed: 1,
    chunkEdits: 1000,
    companionSteps: 0,
    memoryBytes: 2 ** 30,
    wallOffsetMs: 0,
    keyspaceEvents: 0,
    clusterVersion: SUPPORTED_VERSIONS.max,
    pageBytes: 4096,
  });
  return seen;
}

it('runs once if the missed keys are absent, and locks them all', () => {
  expect(run(`${countKeys(1500)} return found`, { batchLockTime: 2000 })).toEqual({
    reply: 0,
    runs: 1,
    acquiredKeys: 1500,
    stagedKeys: 1500,
  });
});

it('runs again if a missed key exists, and acquires no key twice', () => {
  expect(run(`${countKeys(1500)} return found`, { stored: 'k700' })).toEqual({
    reply: 1,
    runs: 2,
    acquiredKeys: 1500,
    stagedKeys: 1500,
  });
});

it('runs again if it has read a time before one of its locks', () => {
  const script = `${countKeys(1500)} return tonumber(redis.call('time')[1])`;
  expect(run(script)).toMatchObject({ reply: 1, runs: 1 });
  expect(run(script, { batchLockTime: 2000 })).toMatchObject({ reply: 2, runs: 2 });
});

it('runs again if it was interrupted for missing too many keys', () => {
  expect(run(`${countKeys(18_000)} return found`)).toMatchObject({
    reply: 0,
    runs: 2,
    stagedKeys: 18_000,
  });
});
