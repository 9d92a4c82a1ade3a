import { expect, test } from 'vitest';
import type { AppendFrame } from '../../../src/rpc/codec/peer-codec.js';
import { DEFAULT_TRANSPORT_LIMITS } from '../../../src/rpc/transport/options.js';
import { PeerQueues } from '../../../src/rpc/transport/peer-queues.js';
import { nodeId } from '../../../src/shard/ids.js';
import { manualClock } from '../../support/manual-clock.js';
import { append, recorder } from './harness.js';

test('sends a delayed ack once a blocked stream drains', () => {
  const clock = manualClock();
  const limits = DEFAULT_TRANSPORT_LIMITS;
  const none = (): void => undefined;
  const queues = new PeerQueues(
    nodeId(2),
    { limits, clock, handler: recorder() },
    { scheduleFlush: none, scheduleSweep: none, onSnapshotOffer: none, onViolation: none },
  );
  const sent: AppendFrame[] = [];
  let open = false;
  queues.connect({
    isWritable: () => open,
    control: none,
    appends: (frame) => void sent.push(frame),
    calls: none,
  });
  queues.onAppend({ messages: [append(1, 0, [10])], counted: true, acked: 0 });
  clock.advance(limits.ackDelayMs);
  expect(sent).toEqual([]);
  open = true;
  queues.onDrain('append');
  expect(sent).toEqual([{ messages: [], counted: false, acked: 1 }]);
});
