/** JSON commands in the RESP server. Their semantics are tested in test/kv. */
import { expect, it, onTestFinished } from 'vitest';
import { startFakeServer } from '../support/fake-server.js';
import { RespClient } from '../support/resp-client.js';

async function connect(protocol = '2'): Promise<RespClient> {
  const { server, address } = await startFakeServer();
  const client = await RespClient.connect(address);
  onTestFinished(async () => {
    client.close();
    await server.close(0);
  });
  await client.call('HELLO', protocol);
  return client;
}

it.each([
  ['2', ['[1.5]', 'number']],
  ['3', [[1.5], ['number']]],
])('replies in the shapes of RESP%s, also in a transaction', async (protocol, expected) => {
  const client = await connect(protocol);
  await client.call('JSON.SET', 'k', '$', '1.5');
  const commands = [
    ['JSON.NUMMULTBY', 'k', '$', '1'],
    ['JSON.TYPE', 'k'],
  ];
  expect(await client.pipeline(commands)).toEqual(expected);
  expect((await client.pipeline([['MULTI'], ...commands, ['EXEC']])).at(-1)).toEqual(expected);
});

it.each(['2', '3'])('encodes a large RESP%s reply in the same shape', async (protocol) => {
  const client = await connect(protocol);
  const types = Array(17_000).fill('null');
  await client.call('JSON.SET', 'k', '$', `[${types}]`);
  expect(await client.call('JSON.TYPE', 'k', '$.*')).toEqual(protocol === '2' ? types : [types]);
});

it('lets clients discover the commands', async () => {
  const client = await connect();
  const text = async (line: string) => String(await client.callWithArgs(line.split(' ')));
  expect(await text('MODULE LIST')).toContain('name,ReJSON,ver,80000');
  expect(await text('INFO modules')).toContain('module:name=ReJSON,ver=80000');
  expect(await text('COMMAND LIST FILTERBY MODULE ReJSON')).toContain('json.get');
  expect(await text('COMMAND INFO json.set')).toContain('+@write,+@slow,+@json');
  expect(await text('COMMAND GETKEYS JSON.MGET a b $')).toBe('a,b');
  expect(await text('COMMAND GETKEYS JSON.MSET a $ 1 b $ 2')).toBe('a,b');
  expect(await text('JSON.DEBUG HELP')).toContain('MEMORY <key>');
});

it('says that the other modules of Redis 8 are unsupported', async () => {
  const client = await connect();
  for (const name of 'bf.add CF.ADD CMS.QUERY TOPK.ADD TDIGEST.ADD TS.ADD'.split(' '))
    expect(await client.call(name, 'k')).toMatch(/^-ERR unknown command '.*are unsupported/);
});
