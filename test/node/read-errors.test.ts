import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { connect } from '../../src/client/connect.js';
import { startNode } from '../../src/node/node.js';
import { StoreFailed } from '../../src/storage/engine/ordered-store.js';
import { ShardStore } from '../../src/storage/store/shard-store.js';
import { soloNodeOptions } from '../support/node-options.js';

it('keeps serving after a scan found no file descriptor', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'rkv-read-errors-'));
  const node = await startNode(soloNodeOptions(dir));
  const client = await connect({ endpoints: [node.addresses.grpc!], timeoutMs: 20_000 });
  onTestFinished(async () => {
    await client.close();
    await node.stop();
    await rm(dir, { recursive: true });
  });
  await client.set('key', 'value');
  const error = new StoreFailed('iterate', new Error('IO error: 5.ldb: Too many open files'));
  const scan = vi.spyOn(ShardStore.prototype, 'scan').mockRejectedValueOnce(error);
  onTestFinished(() => scan.mockRestore());
  expect(String(await Promise.race([client.call('KEYS', ['*']), node.failed]))).toBe('key');
  expect(scan).toHaveBeenCalled();
});
