/** Blocking commands against a node whose queue the test controls. See also coordination.test.ts. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { NULL_ARRAY } from '../../src/api/reply.js';
import { BLOCKING_COMMAND_NAMES } from '../../src/client/blocking.js';
import { connect } from '../../src/client/connect.js';
import { openChannel } from '../../src/client/connection.js';
import { Dispatcher } from '../../src/client/dispatcher.js';
import { loginInterceptors } from '../../src/client/security.js';
import { RkvError } from '../../src/common/errors.js';
import { COMMAND_TABLE } from '../../src/kv/commands/table.js';
import { encodeWaitRequest, WAIT_PATH } from '../../src/rpc/codec/client/wait.js';
import { passThrough } from '../../src/rpc/codec/wire.js';
import { IMPLICIT_USER } from '../../src/server/auth/user-service.js';
import { memoryAccessControl } from '../server/auth/support.js';
import { startFakeNode } from './support/fake-node.js';
import { until } from './support/harness.js';

async function setUp(auth = memoryAccessControl().auth, login = {}) {
  /** The function that gives each current waiter its turn. */
  const waiters = new Set<() => void>();
  const node = await startFakeNode({
    auth,
    awaitTurn(_command, _plan, _user, onTurn) {
      let cancel = (): void => undefined;
      const result = new Promise<null>((resolve) => {
        const wake = () => void onTurn().then(cancel);
        waiters.add(wake);
        cancel = () => {
          waiters.delete(wake);
          resolve(null);
        };
      });
      return { result, isRegistered: true, cancel };
    },
  });
  const client = await connect({ endpoints: [node.address], ...login });
  onTestFinished(() => client.close().then(() => node.close()));
  const wake = async (): Promise<void> => {
    await until(() => waiters.size === 1);
    for (const waiter of waiters) waiter();
  };
  return { node, client, waiters, wake };
}

it('knows every blocking command', () => {
  const blocking = COMMAND_TABLE.filter(({ flags }) => flags.includes('blocking'));
  expect(BLOCKING_COMMAND_NAMES).toEqual(new Set(blocking.map(({ name }) => name)));
});

it('returns an element that it was taking when the signal aborted', async () => {
  const { node, client, wake } = await setUp();
  const controller = new AbortController();
  const popped = client.call('BLPOP', ['q', 0], { signal: controller.signal });
  await until(() => node.store.replies.size === 1);
  node.store.keyspace.run('rpush', 'q', 'a');
  node.setHandler((request, respond, store) => {
    controller.abort();
    respond(store.run(request));
  });
  await wake();
  expect(String(await popped)).toBe('q,a');
});

it('takes one element if the reply to its attempt is lost', async () => {
  const { node, client, wake } = await setUp();
  const popped = client.call('BLPOP', ['q', 0]);
  await until(() => node.store.replies.size === 1);
  node.store.keyspace.run('rpush', 'q', 'a', 'b');
  node.setHandler((request, respond, store) => {
    store.run(request);
    node.setHandler(null);
    respond(new RkvError('OUTCOME_UNKNOWN', 'lost'));
  });
  await wake();
  expect(String(await popped)).toBe('q,a');
  expect(await client.call('LLEN', ['q'])).toBe(1);
});

it('waits again if another client was faster, and leaves the queue when the client closes', async () => {
  const { node, client, waiters, wake } = await setUp();
  const popped = client.call('BLPOP', ['q', 0]).catch((error) => error);
  await wake();
  const [first] = waiters;
  await until(() => waiters.size === 1 && !waiters.has(first!));
  expect(node.requests).toHaveLength(2);
  await client.close();
  expect(await popped).toMatchObject({ code: 'CANCELLED' });
  await until(() => waiters.size === 0);
});

it('returns nil only if the keys are empty after the timeout', async () => {
  const { node, client } = await setUp();
  expect(await client.call('BLPOP', ['q', 0.01])).toBeNull();
  node.setHandler((request, respond, store) => {
    respond(store.run(request));
    node.setHandler(null);
    store.keyspace.run('rpush', 'q', 'unannounced');
  });
  expect(String(await client.call('BLPOP', ['q', 0.01]))).toBe('q,unannounced');
});

it('waits although a node of an earlier release has replied nil', async () => {
  const { node, client, wake } = await setUp();
  vi.spyOn(Dispatcher.prototype, 'submit').mockImplementationOnce((_command, done) => {
    setImmediate(() => done(NULL_ARRAY));
    return null;
  });
  onTestFinished(() => void vi.restoreAllMocks());
  const popped = client.call('BLPOP', ['q', 0]);
  node.store.keyspace.run('rpush', 'q', 'a');
  await wake();
  expect(String(await popped)).toBe('q,a');
});

it('does not wait without BLOCK, or with invalid arguments', async () => {
  const { client } = await setUp();
  expect(await client.call('XREAD', ['STREAMS', 'block', '0'])).toBeNull();
  await expect(client.call('BLPOP', ['q', -1])).rejects.toThrow('timeout is negative');
});

it('refuses an idempotency key, which would replay an empty attempt', async () => {
  const { node, client } = await setUp();
  await expect(client.call('BLPOP', ['q', 0], { idempotencyKey: 'k' })).rejects.toThrow(
    'does not accept an idempotency key',
  );
  expect(node.requests).toEqual([]);
});

it('lets a user wait only for its own keys, and only while it has them', async () => {
  const { auth } = memoryAccessControl();
  const app = { ...IMPLICIT_USER, name: 'app', readKeys: ['app:*'], writeKeys: ['app:*'] };
  await auth.users.import('first', [{ ...IMPLICIT_USER, name: 'admin' }, app]);
  const login = { user: 'app', password: 'any' };
  const { node, client, waiters } = await setUp(auth, login);

  const interceptors = loginInterceptors({ endpoints: [], ...login });
  const channel = openChannel(node.address, { interceptors });
  onTestFinished(() => channel.close());
  const args = [Buffer.from('other'), Buffer.from('0')];
  const request = encodeWaitRequest({ name: 'blpop', database: 0, args });
  const replies = channel.makeServerStreamRequest(WAIT_PATH, passThrough, passThrough, request);
  await expect(replies.toArray()).rejects.toThrow('PERMISSION_DENIED');
  expect(waiters.size).toBe(0);

  const popped = client.call('BLPOP', ['app:q', 0]).catch((error) => error);
  await until(() => waiters.size === 1);
  await auth.users.update('second', 'app', { readKeys: [], writeKeys: [] });
  expect(await popped).toMatchObject({ code: 'NOT_ALLOWED' });
  await until(() => waiters.size === 0);
});
