/**
 * A snapshot on its way between simulated nodes: one chunk waits for the one before, each step
 * takes the wire over and the wire back, and a connection that ends takes the stream with it.
 */

import type { SnapshotTotals } from '../../../src/rpc/codec/snapshot-codec.js';
import { SnapshotError } from '../../../src/rpc/transport/errors.js';
import type { SnapshotHeader, SnapshotSink } from '../../../src/rpc/transport/transport.js';
import type { Link } from './link.js';
import type { SimTransport } from './transport.js';

const errorMessage = (error: unknown): string =>
  error instanceof Error ? error.message : 'refused';

/** Maximum delay per snapshot step, which models rate limiting. */
const MAX_SNAPSHOT_STEP_MS = 150;

/** Runs `work` on the receiver and returns its result over the network. */
function callReceiver<T>(sender: SimTransport, link: Link, work: () => T | Promise<T>): Promise<T> {
  const receiver = link.otherEnd(sender);
  const { network } = sender;
  return new Promise((resolve, reject) => {
    const lost = (): void => {
      // Reject inside the sender's process, so that a dead sender does not resume.
      sender.process.schedule(0, 'snapshot lost', () => {
        reject(new SnapshotError('lost', `the connection to node ${receiver.self} is gone`));
      });
    };
    if (link.ended) return lost();
    link.onEnd(lost);
    const respond = (then: () => void): void => {
      if (!receiver.process.tryEffect()) return;
      network.transmit(receiver.self, sender.self, 'snapshot', () => {
        if (sender.process.alive) sender.process.schedule(0, 'snapshot', then);
      });
    };
    network.transmit(sender.self, receiver.self, 'snapshot', () => {
      if (!receiver.process.alive || link.ended) return;
      receiver.process.schedule(network.rng.between(0, MAX_SNAPSHOT_STEP_MS), 'snapshot', () => {
        network.onSnapshotStep?.(sender.self, receiver.self);
        if (link.ended) return;
        Promise.resolve()
          .then(work)
          .then(
            (result) => respond(() => resolve(result)),
            (error: unknown) =>
              respond(() => reject(new SnapshotError('refused', errorMessage(error)))),
          );
      });
    });
  });
}

/** Streams a snapshot with one round trip per chunk. Closing the connection aborts it. */
export async function streamSnapshot(
  sender: SimTransport,
  link: Link,
  header: SnapshotHeader,
  chunks: AsyncIterable<Uint8Array>,
  summary: () => SnapshotTotals,
): Promise<void> {
  const receiver = link.otherEnd(sender);
  const { coverage } = sender.network;
  let finished = false;
  const sink: SnapshotSink = await callReceiver(sender, link, () => {
    const opened = receiver.options.handler.onSnapshot(sender.self, header);
    coverage.hit('snapshot: begun');
    link.onEnd((reason) => {
      if (finished) return;
      coverage.hit('snapshot: disconnected');
      receiver.process.schedule(0, 'snapshot aborted', () => opened.abort(reason));
    });
    return opened;
  });
  try {
    for await (const chunk of chunks) {
      const bytes = Buffer.from(chunk);
      await callReceiver(sender, link, () => {
        coverage.hit('snapshot: chunk');
        return sink.chunk(bytes);
      });
    }
    const totals = summary();
    await callReceiver(sender, link, () => sink.finish(totals));
    coverage.hit('snapshot: installed');
  } catch (error) {
    if (error instanceof SnapshotError && error.outcome === 'refused') {
      coverage.hit('snapshot: refused');
    } else if (!link.ended) {
      receiver.process.schedule(0, 'snapshot aborted', () => sink.abort(errorMessage(error)));
    }
    throw error;
  } finally {
    finished = true;
  }
}
