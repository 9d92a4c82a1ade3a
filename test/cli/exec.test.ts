import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import Exec from '../../commands/exec.js';
import * as connectModule from '../../src/client/connect.js';
import { type FakeNode, startFakeNode } from '../client/support/fake-node.js';
import { useClientClock } from './support/client-clock.js';
import { runCommand } from './support/run.js';

let node: FakeNode;

beforeAll(async () => {
  node = await startFakeNode();
  node.store.keyspace.run('zadd', 'board', 1.5, 'a', 'inf', 'b');
  node.store.keyspace.run('hset', 'user', '__proto__', 'ada');
  node.store.keyspace.run('set', 'binary', '\xff');
});
afterAll(() => node.close());

const exec = (line: string) => runCommand(Exec, ['--endpoints', node.address, ...line.split(' ')]);

it('waits for a long command unless --timeout is given', async () => {
  const connect = vi.spyOn(connectModule, 'connect');
  onTestFinished(() => connect.mockRestore());
  await exec('HLEN user');
  await exec('HLEN user --timeout 5s');
  expect(connect.mock.calls.map(([options]) => options.timeoutMs)).toEqual([undefined, 5000]);
});

it.each([
  ['ZADD new -inf a -1e3 b -.5 c', '3\n', 0],
  ['zrange board 0 -1', 'a\nb\n', 0],
  ['ZRANGE board -inf +inf BYSCORE WITHSCORES', 'a\t1.5\nb\tinf\n', 0],
  ['ZRANGE board 0 -1 WITHSCORES -o json', '{"result":[["a",1.5],["b","inf"]]}\n', 0],
  ['ZLEXCOUNT missing - +', '0\n', 0],
  ['HGETALL user --json', '{"result":{"__proto__":"ada"}}\n', 0],
  ['HGET user __proto__ -o raw', 'ada', 0],
  ['HMGET user x __proto__', '\nada\n', 0],
  ['HLEN user -o yaml', 'result: 1\n', 0],
  ['HLEN user --database 1', '0\n', 0],
  ['OBJECT ENCODING user', 'listpack\n', 0],
  ['GET binary --json', '{"result":{"base64":"/w=="}}\n', 0],
  ['GET 62696e617279 --hex', 'ff\n', 0],
  ['INCRBY big 9223372036854775807 --json', '{"result":"9223372036854775807"}\n', 0],
  ['SET dash -- --json', 'OK\n', 0],
  ['LRANGE missing 0 -1', '', 0],
  ['GET missing', '', 1],
  ['LPOP missing 2 --json', '{"result":null}\n', 1],
])('%s', async (line, stdout, code) => {
  expect(await exec(line)).toMatchObject({ stdout, code });
});

it.each([
  ['LPUSH user a', /wrong kind of value/, 1],
  ['GET', /wrong number of arguments/, 2],
  ['SET k v BOGUS', /syntax error/, 2],
  ['HGETAL user', /try: HGETALL/, 2],
  ['DEL ', /the key is empty/, 2],
])('rejects %s', async (line, message, code) => {
  expect(await exec(line)).toMatchObject({
    stdout: '',
    stderr: expect.stringMatching(message),
    code,
  });
});

it('reports an unknown outcome only for writes', async () => {
  const clock = useClientClock();
  node.setHandler(() => clock.advance(1000));
  const codes = [
    (await exec('LLEN k --timeout 1s')).code,
    (await exec('LPOP k --timeout 1s')).code,
  ];
  node.setHandler(null);
  expect(codes).toEqual([5, 6]);
});
