/**
 * Many users log in at once from one address, which they share with a guesser.
 *
 * @module-tag nightly
 */
import { createConnection } from 'node:net';
import { expect, it } from 'vitest';
import { ALL_GRANTS } from '../../src/api/users.js';
import { connect } from '../../src/client/connect.js';
import { RespClient } from '../redis/support/resp-client.js';
import { useSandbox } from './support.js';

const sandbox = useSandbox('each');
const USERS = 120;
const password = 's3cret';

it('lets every valid login succeed, on every API', async ({ onTestFinished }) => {
  const { addresses } = (await sandbox.up(['-n', '1', '--shards', '1'])).nodes[0]!;
  const grpc = { endpoints: [addresses.grpc!], password, timeoutMs: 120_000 };
  const client = await connect(grpc);
  const { users } = client.admin;
  await users.add('admin', { ...ALL_GRANTS, password });
  const [record] = await users.export();
  const names = Array.from({ length: USERS }, (_, i) => `user${i}`);
  await users.import(names.map((name) => ({ ...record!, name })));
  await client.close();

  const redis = async (api: string, ...command: string[]) => {
    const connection = await RespClient.connect(addresses[api]!);
    return connection.call(...command).finally(() => connection.close());
  };
  const logins = [
    async (user: string) => expect(await redis('redis', 'AUTH', user, password)).toBe('+OK'),
    async (user: string) => expect(await redis('sentinel', 'AUTH', user, password)).toBe('+OK'),
    async (user: string) =>
      expect(await redis('redisCluster', 'HELLO', '2', 'AUTH', user, password)).toContain('proto'),
    async (user: string) => {
      const headers = { authorization: `Basic ${btoa(`${user}:${password}`)}` };
      expect((await fetch(`http://${addresses.http}/v1/kv/k`, { headers })).status).toBe(404);
    },
    async (user: string) => (await connect({ ...grpc, user })).close(),
  ];

  let guesses = 0;
  const guesser = setInterval(() => {
    const socket = createConnection(Number(addresses.redis!.split(':')[1]), '127.0.0.1');
    socket.on('error', () => undefined).end(`AUTH admin ${guesses++}\r\n`, () => socket.destroy());
  }, 10);
  onTestFinished(() => clearInterval(guesser));
  await expect.poll(() => guesses).toBeGreaterThan(50);
  await Promise.all(names.flatMap((user) => logins.map((logIn) => logIn(user))));
});
