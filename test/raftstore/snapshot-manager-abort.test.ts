import { expect, it, vi } from 'vitest';
import { SnapshotManager } from '../../src/raftstore/snapshot-manager.js';
import { nodeId } from '../../src/shard/ids.js';
import { descriptorWith } from '../support/descriptor.js';
import { manualClock } from '../support/manual-clock.js';

function startReceiving() {
  const incoming = { finish: async () => descriptorWith(), abort: vi.fn(async () => undefined) };
  const offer = vi.fn();
  const manager = new SnapshotManager(
    {
      replicas: { get: () => ({ self: 3, stopped: false, offerSnapshot: offer }) },
      store: { receive: () => incoming },
      clock: manualClock(),
      limits: { jobBytesPerSecond: 1 },
      logEvent: () => undefined,
    } as never,
    {} as never,
    {} as never,
  );
  return {
    sink: manager.receive(nodeId(1), { to: 3 } as never),
    deleteData: incoming.abort,
    offer,
  };
}

it('keeps the data if the stream breaks after Raft was offered the snapshot', async () => {
  const { sink, deleteData, offer } = startReceiving();
  void sink.finish({} as never);
  await expect.poll(() => offer).toHaveBeenCalled();
  sink.abort('connection reset');
  expect(deleteData).not.toHaveBeenCalled();
});

it('deletes the data and offers nothing if the stream breaks during verification', async () => {
  const { sink, deleteData, offer } = startReceiving();
  const finished = sink.finish({} as never);
  sink.abort('connection reset');
  await expect(finished).rejects.toThrow('connection reset');
  expect(deleteData).toHaveBeenCalledOnce();
  expect(offer).not.toHaveBeenCalled();
});
