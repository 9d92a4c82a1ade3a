/** Discovery of a source's servers and state, against servers with scripted replies. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { IMPORT_BACKUP_ID } from '../../../src/api/backup.js';
import type { Client } from '../../../src/client/client.js';
import { RequestParser } from '../../../src/redis/codec/request-parser.js';
import { reachableSource } from '../../../src/tools/migrate/checkpoint.js';
import { isLostData, OMISSIONS } from '../../../src/tools/migrate/omissions.js';
import { parseRedisUrl } from '../../../src/tools/migrate/redis-source.js';
import { readSourceIndexes } from '../../../src/tools/migrate/source-indexes.js';
import { infoReply, STATUS_TAG, toResp } from './index-info-replies.js';

const UNKNOWN = '-ERR unknown command\r\n';
const bulk = (text: string) => `$${text.length}\r\n${text}\r\n`;

/** @param replies - Returns RESP by command name, or by the name and the arguments. */
async function serve(replies: (port: number) => Record<string, string>) {
  const server = createServer((socket) => {
    const parser = new RequestParser({
      maxInlineBytes: 1024,
      maxArguments: 1024,
      maxBulkBytes: 1024,
      maxRequestBytes: 1024,
    });
    socket.on('error', () => socket.destroy());
    socket.on('data', (bytes: Buffer) => {
      parser.push(bytes);
      while (parser.next()) {
        const name = parser.command.latin1(0).toUpperCase();
        const line = [name, ...parser.command.args(1)].join(' ');
        socket.write(replies(port)[line] ?? replies(port)[name] ?? UNKNOWN);
      }
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  return { ...parseRedisUrl(`redis://127.0.0.1:${port}`), timeoutMs: 5000, slots: '' };
}

const ALL = { sourceDatabase: null, targetDatabase: null };
const LISTED = {
  'FT._LIST': toResp(['orders']),
  'FT.INFO': toResp(infoReply()),
  CONFIG: toResp(['search-default-dialect', '1']),
};
const DENIED = '-NOPERM no permissions\r\n';

it.each([
  ['no module', {}, ALL, 0, []],
  ['no index', { 'FT._LIST': toResp([]) }, ALL, 0, []],
  ['an index', LISTED, ALL, 1, [OMISSIONS.hiddenIndexOptions]],
  [
    'a refused, empty list',
    { 'FT._LIST': DENIED, INFO: bulk('search_number_of_indexes:0') },
    ALL,
    0,
    [],
  ],
  ['a refused list', { 'FT._LIST': DENIED }, ALL, 0, [OMISSIONS.unlistedIndexes]],
  ['a refused FT.INFO', { ...LISTED, 'FT.INFO': DENIED }, ALL, 0, ['NOPERM']],
  ['synonyms', { ...LISTED, 'FT.SYNDUMP': toResp(['car', ['1']]) }, ALL, 0, ['synonyms']],
  ['an index on another database', LISTED, { sourceDatabase: 3, targetDatabase: 0 }, 0, []],
  ['a renumbered database', LISTED, { sourceDatabase: 0, targetDatabase: 3 }, 0, ['database 0']],
  [
    'indexes in two databases of Valkey',
    { ...LISTED, INFO: bulk('valkey_version:9.0.0\r\ndb3:keys=1'), SELECT: '+OK\r\n' },
    ALL,
    1,
    [OMISSIONS.hiddenIndexOptions, 'database 0'],
  ],
])(
  'reads the indexes of a second master with %s',
  async (_, replies, databases, count, omitted) => {
    const INFO = bulk('redis_version:8.0.0');
    const masters = [await serve(() => ({ INFO })), await serve(() => ({ INFO, ...replies }))];
    expect(await readSourceIndexes(masters, databases)).toMatchObject({
      definitions: Array(count).fill({ name: 'orders' }),
      omitted: omitted.map((text) => expect.stringContaining(text)),
    });
  },
);

async function readIndexesOf(replies: Record<string, string>) {
  const master = await serve(() => ({ INFO: bulk('redis_version:7.0.0'), ...LISTED, ...replies }));
  const { definitions, omitted, dialect } = await readSourceIndexes([master], ALL);
  const others = omitted.filter((each) => each !== OMISSIONS.hiddenIndexOptions);
  return { args: definitions[0]?.args.join(' '), omitted: others, dialect };
}

const moduleDialect = (...options: string[][]) => ({
  CONFIG: toResp([]),
  'FT.CONFIG': toResp(options),
});

it.each([
  ['Valkey', { INFO: bulk('valkey_version:9.0.0') }, 2, []],
  ['Redis 8', { CONFIG: toResp(['search-default-dialect', '2']) }, 2, []],
  ['Redis Stack', moduleDialect(['DEFAULT_DIALECT', '2']), 2, []],
  ['RediSearch 2.2', moduleDialect(), 1, []],
  ['a server with a higher one', moduleDialect(['DEFAULT_DIALECT', '3']), 2, ['dialect 3']],
  ['a server that refuses to tell', { CONFIG: DENIED }, null, [OMISSIONS.unknownDialect]],
  ['a server without indexes', { 'FT._LIST': toResp([]) }, null, []],
])('reads the default dialect of %s', async (_, replies, dialect, omitted) => {
  expect(await readIndexesOf(replies)).toMatchObject({
    dialect,
    omitted: omitted.map((text) => expect.stringContaining(text)),
  });
});

it('lists the aliases of Redis 8.10', async () => {
  const { args } = await readIndexesOf({ 'FT.ALIASLIST orders': toResp(['live', 'next']) });
  expect(args).toMatch(/^ALIASES 2 live next ON HASH /);
});

const version = (ver: number) => ({ 'INFO modules': bulk(`module:name=search,ver=${ver},api=1`) });
const tags = (...values: string[]) => ({ 'FT.TAGVALS orders status': toResp(values) });
const found = (tag: string, count: number) => ({
  [`FT.SEARCH orders @status:{${tag}} LIMIT 0 0`]: toResp([count]),
});

it.each([
  ['a capital letter', tags('open', 'Paid'), true],
  ['no match in capitals', { ...tags('a-b'), ...found('a\\-b', 2), ...found('A\\-B', 0) }, true],
  [
    'a match in capitals, after a tag of deleted documents',
    {
      ...tags('7', 'old', 'open'),
      'FT.SEARCH': toResp([0]),
      ...found('open', 2),
      ...found('OPEN', 2),
    },
    false,
  ],
  ['no letters', tags('7'), null],
  ['a refusal', { 'FT.TAGVALS': DENIED }, null],
])('learns the CASESENSITIVE of RediSearch 2.4 from %s', async (_, replies, isSensitive) => {
  const { args, omitted } = await readIndexesOf({ ...version(20_416), ...replies });
  expect(args?.includes('CASESENSITIVE')).toBe(isSensitive === true);
  const warning = `${OMISSIONS.hiddenFieldOptions}: "CASESENSITIVE of orders.status"`;
  expect(omitted).toEqual(isSensitive === null ? [warning] : []);
  expect(omitted.some(isLostData)).toBe(false);
});

it('trusts the FT.INFO of RediSearch 2.6, and warns of the UNF that earlier ones hide', async () => {
  const info = toResp(infoReply({ attributes: [[...STATUS_TAG, 'SORTABLE']] }));
  const read = (ver: number) => readIndexesOf({ ...version(ver), ...tags('A'), 'FT.INFO': info });
  expect(await read(20_600)).toMatchObject({
    args: expect.not.stringContaining('CASE'),
    omitted: [],
  });
  expect((await read(20_207)).omitted).toEqual([expect.stringContaining('UNF of orders.status')]);
});

it("prefers the followed cluster to another one at a former peer's address", async () => {
  const serveCluster = (history: string) =>
    serve((port) => ({
      INFO: bulk(`redis_mode:cluster\r\nrole:master\r\n${history}`),
      CLUSTER: `*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n${bulk('127.0.0.1')}:${port}\r\n`,
    }));
  const failed = await serve(() => ({}));
  const other = await serveCluster('master_replid:other\r\nmaster_repl_offset:9');
  const promoted = await serveCluster('master_replid2:followed\r\nsecond_repl_offset:9');
  const checkpoint = {
    sourceAddress: `${failed.host}:${failed.port}`,
    masters: [{ slots: '0-16383', replicationId: 'followed', offset: 5 }],
    peers: [other, promoted],
  };
  const client = {
    admin: { backup: { getRestore: async () => ({ id: 1, backupId: IMPORT_BACKUP_ID }) } },
    execute: async () => Buffer.from(JSON.stringify(checkpoint)),
  } as unknown as Client;
  expect(await reachableSource(client, failed)).toEqual(promoted);
  checkpoint.peers.pop();
  expect(await reachableSource(client, failed)).toEqual(other);
});
