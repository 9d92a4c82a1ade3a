import { expect, it, vi } from 'vitest';
import { SET, timeOperation } from '../../scripts/bench/sequential/commands.js';

const THREE_TIMES = { durationMs: 0, minCount: 3, maxCount: 3 };

it('repeats an operation within the counts, however long it takes', async () => {
  for (const [durationMs, count] of [
    [0, 2],
    [Number.POSITIVE_INFINITY, 5],
  ] as const) {
    const pipeline = vi.fn(async () => ['+OK']);
    await timeOperation({ pipeline }, [SET], { durationMs, minCount: 2, maxCount: 5 });
    expect(pipeline).toHaveBeenCalledTimes(count);
  }
});

it('fails if a single reply is wrong', async () => {
  const replies = ['+OK', '+OK', '-TRYAGAIN no leader'];
  const pipeline = async () => replies.splice(0, 1);
  await expect(timeOperation({ pipeline }, [SET], THREE_TIMES)).rejects.toThrow('TRYAGAIN');
});
