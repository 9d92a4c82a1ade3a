const { connect, RkvError, startNode } = require('rkv');
const { startCluster } = require('rkv/testing');

jest.setTimeout(300_000);

test.each([false, true])('uses a cluster with secure: %s', async (secure) => {
  const cluster = await startCluster({ nodes: secure ? 1 : 3, secure, timeoutMs: 120_000 });
  try {
    const { endpoints, tls, password } = cluster;
    const client = await connect({ endpoints, tls, password });
    await client.set('key', 'value');
    await cluster.killNode(1);
    await cluster.restartNode(1);
    expect((await client.get('key')).value).toStrictEqual(Buffer.from('value'));
    await expect(cluster.killNode(9)).rejects.toBeInstanceOf(RkvError);
    await client.close();
  } finally {
    await cluster.stop();
  }
});

test('runs a node inside the sandbox', async () => {
  const anyPort = '127.0.0.1:0';
  const node = await startNode({
    options: {
      dataDir: 'embedded',
      listenGrpc: anyPort,
      listenRedis: anyPort,
      listenHttp: anyPort,
      listenPeer: anyPort,
      listenRedisCluster: 'off',
      listenSentinel: 'off',
    },
  });
  try {
    const client = await connect({ endpoints: [node.addresses.grpc] });
    expect(String(await client.call('EVAL', ["return redis.call('INCR', 'n')", '0']))).toBe('1');
    expect(await (await fetch(`http://${node.addresses.http}/v1/kv/n`)).text()).toBe('1');
    await client.close();
  } finally {
    await node.stop();
  }
});

test.each(['rkv/raft', 'rkv/runtime'])('loads %s', (name) => {
  expect(Object.keys(require(name))).not.toEqual([]);
});
