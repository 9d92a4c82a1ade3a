import { expect, it } from 'vitest';
import type { MonoMs } from '../../src/common/time.js';
import { Phase, Trace } from '../../src/common/trace.js';

it('counts parallel work once, names the slowest shard, and ignores work after it has stopped', () => {
  let now = 0;
  const trace = new Trace({ monotonic: () => now as MonoMs }, Phase.execution);
  now = 1;
  const parts = [Phase.locks, Phase.diskRead, Phase.fsync, Phase.scan].map((phase, shard) => {
    const part = Object.assign(trace.fork(), { shard });
    part.enter(phase);
    return part;
  });
  for (const endedAt of [5, 65, 69]) {
    now = endedAt;
    trace.join(parts.shift());
  }
  trace.stop(70);
  now = 500;
  trace.join(parts.shift());
  trace.attribute([9]);
  trace.enter(Phase.queue);
  expect(trace.times.filter((ms) => ms > 0)).toEqual([4, 60, 2, 4]);
  expect(trace.shard).toBe(1);
});
