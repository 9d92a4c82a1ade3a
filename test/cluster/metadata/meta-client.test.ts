import { expect, it } from 'vitest';
import { MetaClient } from '../../../src/cluster/metadata/meta-client.js';
import { Messenger } from '../../../src/cluster/peers/messenger.js';
import { sleep } from '../../../src/common/clock.js';
import type { RaftStore } from '../../../src/raftstore/raft-store.js';
import { META_GROUP, nodeId } from '../../../src/shard/ids.js';
import { manualClock } from '../../support/manual-clock.js';

it.each([
  ['this node', 1],
  ['another node', 2],
])('gives up at its deadline if %s is elected late and then hangs', async (_, leader) => {
  const clock = manualClock();
  const replica = {
    isLeader: true,
    requests: {
      proposeMeta: ({ deadline, done }: { deadline: number; done(response: object): void }) =>
        clock.after(deadline - clock.monotonic(), () => done({ kind: 'late' })),
    },
  };
  const raftStore = {
    node: 1,
    replicas: new Map([[META_GROUP, replica]]),
    leaders: { get: () => (clock.monotonic() < 500 ? null : leader) },
  } as unknown as RaftStore;
  const messenger = new Messenger(nodeId(1), {
    call: (_to, _method, _body, timeoutMs) =>
      sleep(clock, timeoutMs).then(() => Promise.reject(new Error('timed out'))),
  });
  let error: unknown;
  new MetaClient(clock, raftStore, messenger)
    .propose({ op: 'set-balancing', on: true }, 1000)
    .catch((thrown) => (error = thrown));
  while (error === undefined) {
    clock.advance(50);
    await new Promise(setImmediate);
  }
  expect(error).toMatchObject({ code: 'NO_LEADER' });
  expect(clock.monotonic()).toBe(1000);
});
