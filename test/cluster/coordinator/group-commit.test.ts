import { expect, it } from 'vitest';
import { Group } from '../../../src/cluster/coordinator/group-commit.js';
import { RkvError } from '../../../src/common/errors.js';
import { epochMs, type MonoMs } from '../../../src/common/ids.js';
import { LINEARIZABLE, type RequestId } from '../../../src/common/request.js';
import { commandRequest, groupRequest, type Request } from '../../../src/kv/request.js';
import { command } from '../../kv/support/memory-keyspace.js';

const INCR = commandRequest(command('incr', 'a'));
const ID: RequestId = { session: 's', sequence: 1, ackWatermark: 1, firstAttemptAt: epochMs(1) };

const routed = (work: Request, requestId: RequestId | null = null) => ({
  work,
  requestId,
  read: LINEARIZABLE,
  deadline: 0 as MonoMs,
});

it('gives each member its own reply and messages', async () => {
  const group = new Group(routed(INCR));
  const member = group.add(routed(INCR));
  const messages = [['channel', Buffer.from('__keyspace@0__:a'), Buffer.from('incrby')]] as const;
  const leader = await group.run(async () => ({ memberResults: [1, { reply: 2, messages }] }));
  expect(leader).toEqual({ reply: 1 });
  expect(await member).toEqual({ reply: 2, messages });
});

it('tells the members beyond the committed prefix that they have not run', async () => {
  const group = new Group(routed(INCR));
  const pipeline = group.add(routed(groupRequest([INCR, INCR])));
  const last = group.add(routed(INCR));
  await group.run(async () => ({ memberResults: [1, 2] }));
  expect(await pipeline).toEqual({ memberResults: [2] });
  expect(await last).toBe('not-reached');
});

it('does not take two tries of one request', () => {
  const group = new Group(routed(INCR, ID));
  expect(group.accepts(routed(INCR, { ...ID }))).toBe(false);
  expect(group.accepts(routed(INCR, { ...ID, sequence: 2 }))).toBe(true);
});

it('lets its members run alone only if it has not been applied', async () => {
  const run = (error: RkvError) => {
    const group = new Group(routed(INCR));
    group.add(routed(INCR)).catch(() => undefined);
    return group.run(() => Promise.reject(error));
  };
  expect(await run(new RkvError('FULL', 'full'))).toBe('aborted');
  await expect(run(new RkvError('OUTCOME_UNKNOWN', 'lost'))).rejects.toThrow('lost');
});
