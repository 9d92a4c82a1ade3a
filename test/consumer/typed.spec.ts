import { connect } from 'rkv';
import { startCluster } from 'rkv/testing';

type _OtherEntryPoints = [typeof import('rkv/raft'), typeof import('rkv/runtime')];

test('uses a cluster from TypeScript', async () => {
  const cluster = await startCluster({ nodes: 1, timeoutMs: 120_000 });
  try {
    const client = await connect({ endpoints: cluster.endpoints });
    await client.set('key', 'value');
    expect((await client.get('key'))?.value.toString()).toBe('value');
    // @ts-expect-error Proves that the types are not `any`.
    expect(client.missing).toBeUndefined();
    await client.close();
  } finally {
    await cluster.stop();
  }
}, 300_000);
