import { expect, it } from 'vitest';
import { MetaClient } from '../../../src/cluster/metadata/meta-client.js';
import { Messenger } from '../../../src/cluster/peers/messenger.js';
import { sleep } from '../../../src/common/clock.js';
import type { RaftStore } from '../../../src/raftstore/raft-store.js';
import { META_GROUP, nodeId } from '../../../src/shard/ids.js';
import { silentErrors } from '../../support/error-reporter.js';
import { manualClock } from '../../support/manual-clock.js';

/** A node whose connection breaks during a call. */
const DISCONNECTING = 3;

/** Proposes for one second to leaders that never reply, and returns the error at the deadline. */
async function failedProposal(leaderAt: (nowMs: number) => number | null): Promise<unknown> {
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
    leaders: { get: () => leaderAt(clock.monotonic()) },
  } as unknown as RaftStore;
  const messenger = new Messenger(
    nodeId(1),
    {
      call: (to, _method, _body, timeoutMs) =>
        sleep(clock, to === DISCONNECTING ? 50 : timeoutMs).then(() => Promise.reject(new Error())),
    },
    silentErrors(),
  );
  let error: unknown;
  new MetaClient(clock, raftStore, messenger)
    .propose({ op: 'set-balancing', on: true }, 1000)
    .catch((thrown) => (error = thrown));
  while (error === undefined) {
    clock.advance(50);
    await new Promise(setImmediate);
  }
  expect(clock.monotonic()).toBe(leaderAt(1000) === null ? 950 : 1000);
  return error;
}

it.each([
  ['this node', 1],
  ['another node', 2],
])('gives up at its deadline if %s is elected late and then hangs', async (_, leader) => {
  const error = await failedProposal((nowMs) => (nowMs < 500 ? null : leader));
  expect(error).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
});

it('reports an unknown outcome if the leader is lost after it was sent the command', async () => {
  const error = await failedProposal((nowMs) => (nowMs === 0 ? DISCONNECTING : null));
  expect(error).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
});

it('reports a refusal if there never was a leader to send the command to', async () => {
  expect(await failedProposal(() => null)).toMatchObject({ code: 'NO_LEADER' });
});
