import { expect, it } from 'vitest';
import { FlushMarks } from '../../../src/cluster/backup/flush-marks.js';
import { Messenger } from '../../../src/cluster/peers/messenger.js';
import { nodeId } from '../../../src/shard/ids.js';
import { silentErrors } from '../../support/error-reporter.js';
import { manualClock } from '../../support/manual-clock.js';

it('releases a flush only after a successful mark that began after its arrival', async () => {
  const node = nodeId(1);
  const marks = new FlushMarks({
    node,
    clock: manualClock(),
    meta: { metadata: { nodes: [{ id: node }] } },
    messenger: new Messenger(
      node,
      { call: () => Promise.reject(new Error('there is no peer')) },
      silentErrors(),
    ),
  } as unknown as ConstructorParameters<typeof FlushMarks>[0]);
  expect(marks.onPoll()).toBe(false);
  const { flush } = await marks.releaseAfter(async () => ({ flush: marks.waitForMark(1000) }));
  expect(marks.onPoll()).toBe(true);
  await expect(marks.releaseAfter(() => Promise.reject(new Error('busy')))).rejects.toThrow('busy');
  expect(marks.onPoll()).toBe(true);
  await marks.releaseAfter(async () => undefined);
  expect([await flush, marks.onPoll()]).toEqual([true, false]);
});
