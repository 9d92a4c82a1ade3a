import { describe, expect, it, vi } from 'vitest';
import { forwardOver, serveForwards } from '../../../src/cluster/peers/forwarding.js';
import { Messenger } from '../../../src/cluster/peers/messenger.js';
import { systemClock } from '../../../src/common/clock.js';
import { runToEnd, type StepRunner, type Steps } from '../../../src/common/steps.js';
import {
  batchRequest,
  commandRequest,
  groupRequest,
  type Request,
} from '../../../src/kv/request.js';
import type { RouteResult } from '../../../src/kv/routing.js';
import { MAX_SCRIPT_BYTES, sourceId } from '../../../src/kv/scripting/source.js';
import { MemoryBudget } from '../../../src/memory/budget.js';
import type { RaftStore } from '../../../src/raftstore/raft-store.js';
import { CallError, type Transport } from '../../../src/rpc/transport/transport.js';
import { groupId, nodeId } from '../../../src/shard/ids.js';
import { silentErrors } from '../../support/error-reporter.js';

const MIB = 1024 * 1024;
const SOURCE = 'return 1'.padEnd(1000);
const group = groupId(1);

const call = (name: string, first: string) =>
  commandRequest({ name, database: 0, args: [Buffer.from(first), Buffer.from('0')] });
const EVAL = call('eval', SOURCE);
const FCALL = { ...call('fcall', 'f'), library: { sha: 'digest', source: Buffer.from(SOURCE) } };
const LARGE_SCRIPTS = [...'abcde'].map((text) => call('eval', text.padEnd(MAX_SCRIPT_BYTES)));

function startReceiver() {
  const executed: Request[] = [];
  const write = ({ work, done }: { work: Request; done(result: RouteResult): void }) => {
    executed.push(work);
    done({ kind: 'reply', reply: 1 });
  };
  const raftStore = {
    replicas: new Map([[group, { write }]]),
    leaders: new Map(),
  } as unknown as RaftStore;
  const scheduler = {
    runSteps: async (steps: Steps<unknown>) => runToEnd(steps),
  } as unknown as StepRunner;
  const messenger = new Messenger(nodeId(1), { call: vi.fn() }, silentErrors());
  const memory = new MemoryBudget(64 * MIB);
  serveForwards(messenger, raftStore, systemClock, scheduler, vi.fn(), memory);
  return { messenger, memory, executed };
}

function connect() {
  const link = { receiver: startReceiver(), isDown: false, lastMessage: '' };
  const request: Transport['request'] = (_to, method, body, _timeoutMs, done) => {
    link.lastMessage = Buffer.from(body).toString('latin1');
    if (link.isDown) done(new CallError('unknown', 'lost'), Buffer.alloc(0));
    else
      link.receiver.messenger.serve(method, body, (response) => done(null, Buffer.from(response)));
  };
  const forward = forwardOver({ request });
  /** Returns the result's kind, and how often the message contained `SOURCE`. */
  async function send(work: Request, to = 1) {
    const { kind } = await new Promise<RouteResult>((resolve) =>
      forward(nodeId(to), { kind: 'write', group, work, requestId: null }, 1000, resolve),
    );
    return [kind, link.lastMessage.split(SOURCE).length - 1];
  }
  return { link, send };
}

describe.for<[string, Request]>([
  ['EVAL', EVAL],
  ['EVAL_RO', call('eval_ro', SOURCE)],
  ['FCALL', FCALL],
  ['MULTI', batchRequest([call('set', 'k'), EVAL, call('eval', SOURCE)])],
  ['a group', groupRequest([call('eval', 'return 2'), EVAL, batchRequest([EVAL]), EVAL])],
])('the source of %s', ([, work]) => {
  it('is sent to each node until it responds', async () => {
    const { link, send } = connect();
    link.isDown = true;
    expect(await send(work)).toEqual(['outcome-unknown', 1]);
    link.isDown = false;
    expect(await send(work)).toEqual(['reply', 1]);
    expect(await send(work)).toEqual(['reply', 0]);
    expect(link.receiver.executed).toEqual([work, work]);
    expect(await send(work, 2)).toEqual(['reply', 1]);
  });

  it('is sent again after a restart, and nothing runs without it', async () => {
    const { link, send } = connect();
    await send(work);
    link.receiver = startReceiver();
    expect(await send(work)).toEqual(['unreachable', 0]);
    expect(await send(work)).toEqual(['reply', 1]);
    expect(link.receiver.executed).toEqual([work]);
  });
});

it('keeps sources within the budget, even for a message that exceeds it', async () => {
  const { link, send } = connect();
  expect(await send(batchRequest([EVAL, ...LARGE_SCRIPTS, EVAL]))).toEqual(['reply', 1]);
  const { scriptCache } = link.receiver.memory.usage();
  expect(scriptCache).toBeGreaterThan(3 * MIB);
  expect(scriptCache).toBeLessThanOrEqual(4 * MIB);
  expect(await send(EVAL)).toEqual(['unreachable', 0]);
  expect(await send(EVAL)).toEqual(['reply', 1]);
});

it("does not confuse a script with one whose text is the first one's ID", () => {
  const id = sourceId(Buffer.from(SOURCE));
  expect(sourceId(Buffer.from(id))).not.toBe(id);
});
