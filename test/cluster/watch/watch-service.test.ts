/** The gateway's limits, against shards that never respond. */
import { setImmediate } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import type { WatchRequest } from '../../../src/api/watch.js';
import { TokenCodec } from '../../../src/cluster/watch/token.js';
import type { WatchServiceDeps } from '../../../src/cluster/watch/types.js';
import { MAX_WATCHERS, WatchService } from '../../../src/cluster/watch/watch-service.js';
import { systemClock } from '../../../src/common/clock.js';
import { defaultOptions } from '../../../src/config/options.js';
import { RequestScheduler } from '../../../src/server/scheduler.js';
import { BUCKETS } from '../../../src/shard/slot.js';

function open() {
  const sent = { count: 0 };
  const service = new WatchService({
    clusterId: 'c',
    clock: systemClock,
    scheduler: new RequestScheduler(systemClock),
    options: defaultOptions(),
    metrics: { watchers: 0 },
    messenger: { define: () => undefined },
    operations: { broadcast: () => new Promise(() => sent.count++) },
    routing: {
      clock: systemClock,
      onChange: () => undefined,
      firstBuckets: () => [0],
      route: () => null,
    },
  } as unknown as WatchServiceDeps);
  onTestFinished(() => service.close());
  /** Resolves with the code of the error that ends the watch. */
  const watch = (request: Partial<WatchRequest>, { signal } = new AbortController()) =>
    service
      .watch({ database: 0, key: Buffer.from('k'), isPrefix: true, ...request }, signal)
      .next()
      .catch(({ code }) => code);
  return { watch, sent };
}

it('leaves half of the watchers to other users', async () => {
  const { watch, sent } = open();
  const first = new AbortController();
  void watch({ user: 'eve' }, first);
  for (let i = 1; i < MAX_WATCHERS / 2; i++) void watch({ user: 'eve' });
  expect(await watch({ user: 'eve' })).toBe('OVERLOADED');
  first.abort();
  void watch({ user: 'eve' });
  void watch({ user: 'ann' });
  expect(sent.count).toBe(MAX_WATCHERS / 2 + 2);
});

it('does not let a forged token multiply the requests to a shard', async () => {
  const { watch, sent } = open();
  const position = { revision: 1, offset: 0 };
  const token = (scanFrom: string) =>
    new TokenCodec('c', '\0pk').encode({
      registeredAt: 0,
      isSyncing: true,
      cursors: Array.from({ length: BUCKETS }, (_, i) => ({
        first: i,
        last: i,
        position,
        scanFrom,
      })),
    });
  expect(await watch({ resumeToken: token('k'.repeat(1000)) })).toBe('WATCH_TOKEN_INVALID');
  void watch({ resumeToken: token('k') });
  while (sent.count === 0) await setImmediate();
  expect(sent.count).toBe(2);
});
