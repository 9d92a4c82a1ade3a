/** Stops simulated time during compression and spooling, so that no result depends on their speed. */
import type { Transform } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { createDeflate } from 'node:zlib';
import { onTestFinished, vi } from 'vitest';
import { SegmentSpool } from '../../../src/tools/archive/spool.js';
import type { Cluster } from '../cluster.js';

/** Lasts until the end of the test. */
export function waitForRealIo(cluster: Cluster): void {
  const pending = new Set<Promise<unknown>>();
  /** `toEnd` returns a promise that settles when the work of a call has ended. */
  function track<Self>(
    prototype: Self,
    method: keyof Self & string,
    toEnd: (self: Self, result: unknown, args: unknown[]) => unknown,
  ): void {
    const methods = prototype as Record<string, (...args: unknown[]) => unknown>;
    const original = methods[method]!;
    const spy = vi.spyOn(methods, method).mockImplementation(function (this: Self, ...args) {
      const result = original.apply(this, args);
      const end: Promise<unknown> = Promise.allSettled([toEnd(this, result, args)]).then(() =>
        pending.delete(end),
      );
      pending.add(end);
      return result;
    });
    onTestFinished(() => spy.mockRestore());
  }
  for (const method of ['check', 'push', 'peek', 'shift'] as const)
    track(SegmentSpool.prototype, method, (_, result) => result);
  // `deflate` and `inflate` each create a stream, listen for its errors, and close it when they are
  // done. The two classes share a parent.
  const zlib: Transform = Object.getPrototypeOf(Object.getPrototypeOf(createDeflate().destroy()));
  track(
    zlib,
    'on',
    (stream, _, [event]) =>
      event === 'error' && new Promise((resolve) => stream.once('close', resolve)),
  );

  const run = cluster.run.bind(cluster);
  cluster.run = async (until, stop = () => false) => {
    do {
      while (pending.size > 0) await Promise.all(pending).then(() => setImmediate());
      await run(until, () => pending.size > 0 || stop());
    } while (cluster.timeline.now < until && cluster.violation === null && !stop());
  };
}
