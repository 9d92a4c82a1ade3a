import { expect, it } from 'vitest';
import { resolveEmbeddedOptions as resolve } from '../../src/config/load.js';

it('advertises the host for enabled listeners that have no address of their own', () => {
  const options = { listenGrpc: '127.0.0.1:9000', listenHttp: 'off', advertiseRedis: 'lb:6379' };
  expect(resolve({ ...options, advertiseHost: 'db1' })).toMatchObject({
    advertiseGrpc: 'db1:9000',
    advertiseRedis: 'lb:6379',
    advertiseHttp: null,
    advertisePeer: 'db1:7413',
    advertiseRedisCluster: 'db1:7414',
  });
  expect(resolve({ advertiseHost: 'fd00::1' }).advertisePeer).toBe('[fd00::1]:7413');
});

it('rejects addresses that cannot be dialed', () => {
  expect(() => resolve({ advertiseHost: 'db1:7410' })).toThrow('without a port');
  expect(() => resolve({ advertiseHost: '0.0.0.0' })).toThrow('wildcard');
  expect(() => resolve({ advertiseHost: 'db1', listenPeer: '127.0.0.1:0' })).toThrow('fixed port');
});
