/** Request deduplication: a retried write has no second effect. */
import { describe, expect, it, vi } from 'vitest';
import { command } from './caller.js';
import { BUSY_MACHINE_MS, Stage } from './stage.js';

vi.setConfig({ testTimeout: BUSY_MACHINE_MS });

const INCR = command('incr', 'n', '1');

describe('a write whose reply was lost', () => {
  it('executes once when retried on the next leader', async () => {
    const stage = await Stage.open();
    await stage.lead(1);
    const stamp = stage.stamp();
    expect(await stage.ask(INCR, stage.node(1), stamp)).toBe('1');
    stage.cutPower(1);
    expect(await stage.ask(INCR, stage.node(2), stamp)).toBe('1');
    expect(await stage.get('n', stage.node(3))).toBe('1');
    await stage.start(1);
    await stage.rest();
  });

  it('is rejected once a later request has acknowledged it', async () => {
    const stage = await Stage.open();
    const first = stage.stamp();
    expect(await stage.ask(INCR, stage.node(1), first)).toBe('1');
    expect(await stage.ask(INCR, stage.node(2), stage.stamp())).toBe('2');
    await expect(stage.ask(INCR, stage.node(3), first)).rejects.toMatchObject({ code: 'SETTLED' });
    expect(await stage.get('n', stage.node(3))).toBe('2');
    await stage.rest();
  });
});

it('applies a very large multi-key write to every key, even when retried', async () => {
  const stage = await Stage.open({ options: { shards: 2 } });
  const keys = Array.from({ length: 4_000 }, (_, i) => `k${i}`);
  const stamp = stage.stamp();
  const write = command('mset', ...keys.flatMap((key) => [key, 'v']));
  for (const id of [1, 2]) expect(await stage.ask(write, stage.node(id), stamp)).toBe('4000');
  expect(await stage.ask(command('exists', ...keys))).toBe('4000');
  await stage.rest();
});
