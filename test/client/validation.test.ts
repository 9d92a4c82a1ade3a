/** Numbers that do not fit a uint32 are rejected or clamped. */
import { beforeEach, describe, expect, it } from 'vitest';
import type { ReadMode } from '../../src/api/request.js';
import type { Client } from '../../src/client/client.js';
import type { FakeNode } from './support/fake-node.js';
import { cleanUpAfterEach, connectTo, fakeNode } from './support/harness.js';

cleanUpAfterEach();

let node: FakeNode;
let client: Client;

beforeEach(async () => {
  node = await fakeNode();
  client = await connectTo([node]);
});

const stale = (maxStalenessMs: number): ReadMode => ({ kind: 'stale', maxStalenessMs });

describe('the bound of a stale read', () => {
  it.each([
    [Number.POSITIVE_INFINITY, 0xffff_ffff],
    [2 ** 40, 0xffff_ffff],
    [1500.9, 1500],
    [0, 0],
  ])('%d is sent as %d', async (requested, sent) => {
    await client.get('k', { read: stale(requested) });
    expect(node.requests.map(({ read }) => read)).toEqual([stale(sent)]);
  });

  it.each([-1, Number.NaN, Number.NEGATIVE_INFINITY])('%d is rejected', async (requested) => {
    await expect(client.get('k', { read: stale(requested) })).rejects.toMatchObject({
      code: 'USAGE',
    });
    await expect(connectTo([node], { read: stale(requested) })).rejects.toMatchObject({
      code: 'USAGE',
    });
    expect(node.requests).toEqual([]);
  });

  it('an unknown read mode is rejected', async () => {
    const read = 'lease' as unknown as ReadMode;
    await expect(client.get('k', { read })).rejects.toMatchObject({ code: 'USAGE' });
  });
});

describe('administration', () => {
  it.each([-1, 1.5, Number.NaN, Number.POSITIVE_INFINITY, 2 ** 32])(
    '%d is rejected as an ID',
    async (id) => {
      const { admin } = client;
      const calls = [
        () => admin.transferLeader(id, 1),
        () => admin.transferLeader(1, id),
        () => admin.cancelJob(id),
        () => admin.watchJob(id, 1),
        () => admin.undrainNode(id),
        () => admin.unpinLeader(id),
        () => admin.cordonNode(id),
        () => admin.uncordonNode(id),
        () => admin.removeNode(id),
        () => admin.localRead(id, Buffer.from('k'), { node: 1 }),
      ];
      for (const call of calls) await expect(call()).rejects.toMatchObject({ code: 'USAGE' });
    },
  );

  it('timeouts are clamped or rejected', async () => {
    const { admin } = client;
    for (const timeoutMs of [Number.POSITIVE_INFINITY, 2 ** 40, 1000.5]) {
      expect(await admin.probe({ timeoutMs })).toEqual([1, 2, 3, 4]);
      await admin.startJob({ kind: 'drain', node: 1 }, { timeoutMs });
      await admin.watchJob(12, timeoutMs);
    }
    for (const timeoutMs of [-1, Number.NaN]) {
      const options = { timeoutMs };
      await expect(admin.probe(options)).rejects.toMatchObject({ code: 'USAGE' });
      await expect(admin.options(options)).rejects.toMatchObject({ code: 'USAGE' });
      await expect(admin.watchJob(12, timeoutMs)).rejects.toMatchObject({ code: 'USAGE' });
    }
  });
});
