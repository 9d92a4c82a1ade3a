/** The HTTP API of a single node. */
import { once } from 'node:events';
import type { OutgoingHttpHeaders } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { Redis } from 'ioredis';
import { describe, expect, it, onTestFinished } from 'vitest';
import { MAX_KEY_BYTES, MAX_VALUE_BYTES } from '../../../src/api/limits.js';
import { splitAddress } from '../../../src/common/address.js';
import { waitFor } from '../support.js';
import { ALL_BYTES, percentEncode, send, useNode } from './support.js';

const node = useNode(
  { httpAllowedHosts: 'a.test, KV.test' },
  { bufferedBytes: 2 * MAX_VALUE_BYTES },
);
const http = (line: string, body?: string | object, headers?: OutgoingHttpHeaders) =>
  send(node.http, line, body, headers);
const status = async (...args: Parameters<typeof http>) => (await http(...args)).status;

function sendRaw(address: string, bytes: string) {
  const socket = connect(splitAddress(address)).on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  socket.write(bytes);
  return socket;
}

const rawRequest = (line: string, length = 0, body = '') =>
  `${line} HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${length}\r\n\r\n${body}`;

describe('keys', () => {
  it.each(['application/json', 'application/x-www-form-urlencoded', 'text/html', ';;'])(
    'stores the raw body of type %s',
    async (type) => {
      const put = await http('PUT /v1/kv/a//b/', ALL_BYTES, { 'content-type': type });
      expect(put.json.key).toBe('a//b/');
      const { bytes, headers } = await http('GET /v1/kv/a%2F%2fb/');
      expect(bytes).toEqual(ALL_BYTES);
      expect(headers.etag).toBe(`"${put.json.revision}"`);
      expect(headers['content-type']).toBe('application/octet-stream');
    },
  );

  it.each(['', '..', 'a//b c+'])('takes the key %j from the query', async (key) => {
    const query = `?key=${encodeURIComponent(key)}`;
    expect((await http(`PUT /v1/kv/${query}`, '1')).json.key).toBe(key);
    expect((await http(`POST /v1/increment/${query}`)).json.value).toBe('2');
    expect((await http(`GET /v1/kv/${query}`)).text).toBe('2');
    expect(await status(`DELETE /v1/kv/other${query}`)).toBe(400);
    expect((await http(`DELETE /v1/kv/${query}`)).json.deleted).toBe(true);
  });

  it.each([0, MAX_VALUE_BYTES])('stores %i bytes under the longest binary key', async (size) => {
    const path = `/v1/kv/${percentEncode(Buffer.alloc(MAX_KEY_BYTES, ALL_BYTES))}`;
    const value = Buffer.alloc(size, ALL_BYTES);
    expect(await status(`PUT ${path}`, value)).toBe(200);
    expect((await http(`GET ${path}`)).bytes.equals(value)).toBe(true);
    expect((await http(`HEAD ${path}`)).headers['content-length']).toBe(`${size}`);
    expect((await http(`DELETE ${path}`)).json.deleted).toBe(true);
    expect((await http(`DELETE ${path}`)).json.deleted).toBe(false);
  });

  it('evaluates preconditions', async () => {
    expect(await status('PUT /v1/kv/c', 'x', { 'if-match': '*' })).toBe(412);
    const first = (await http('PUT /v1/kv/c', '1', { 'if-none-match': '*' })).headers.etag;
    expect(await status('PUT /v1/kv/c', 'x', { 'if-none-match': '*' })).toBe(412);
    expect(await status('GET /v1/kv/c', '', { 'if-none-match': `"0", W/${first}` })).toBe(304);
    const racers = await Promise.all(
      [1, 2, 3].map(() => status('PUT /v1/kv/c', '2', { 'if-match': first })),
    );
    expect(racers.sort()).toEqual([200, 412, 412]);
    expect(await status('GET /v1/kv/c', '', { 'if-match': first })).toBe(412);
    expect(await status('DELETE /v1/kv/c', '', { 'if-match': first })).toBe(412);
    const second = (await http('GET /v1/kv/c')).headers.etag;
    expect(await status('DELETE /v1/kv/c', '', { 'if-match': second })).toBe(200);
    expect(await status('DELETE /v1/kv/c', '', { 'if-match': second })).toBe(412);
    expect(await status('DELETE /v1/kv/c', '', { 'if-match': '*' })).toBe(412);
  });

  it('expires keys and separates databases', async () => {
    await http('PUT /v1/kv/t?ttl=1h&database=3', 'v');
    const { headers } = await http('GET /v1/kv/t?database=3&read=stale&maxStaleness=1m');
    expect((Date.parse(`${headers['rkv-expires-at']}`) - Date.now()) / 3_600_000).toBeCloseTo(1, 1);
    expect(await status('GET /v1/kv/t')).toBe(404);
    expect(await status('PUT /v1/kv/t?ttl=20ms', 'v')).toBe(200);
    await waitFor('expiry', async () => (await status('GET /v1/kv/t')) === 404);
  });

  it('increments exactly up to the 64-bit limit', async () => {
    await http('POST /v1/increment/n/1?by=9223372036854775806');
    expect((await http('POST /v1/increment/n/1')).json.value).toBe('9223372036854775807');
    expect((await http('POST /v1/increment/n/1')).json).toMatchObject({
      status: 409,
      code: 'OVERFLOW',
    });
  });

  it('writes, reads and deletes batches', async () => {
    const items = [
      { key: '', value: 'é' },
      { keyBase64: '/yA=', valueBase64: '/g==' },
    ];
    expect((await http('POST /v1/batch/put', { items })).json).toEqual({ written: 2 });
    const keys = ['', { keyBase64: '/yA=' }, 'missing'];
    expect((await http('POST /v1/batch/get', { keys })).json.items).toMatchObject([
      ...items,
      { key: 'missing', found: false },
    ]);
    expect((await http('GET /v1/kv?prefix=%ff+')).json.items).toMatchObject([items[1]]);
    expect((await http('POST /v1/batch/delete', { keys })).json).toEqual({ deleted: 2 });
  });

  it('pages through a range', async () => {
    const items = [...'abcdefg'].map((value) => ({ key: `s/${value}`, value }));
    await http('POST /v1/batch/put', { items });
    const first = (await http('GET /v1/kv?prefix=s/&limit=4')).json;
    expect(first.items).toMatchObject(items.slice(0, 4));
    const second = (await http(`GET /v1/kv?prefix=s/&limit=4&cursor=${first.cursor}`)).json;
    expect(second).toMatchObject({ items: items.slice(4), cursor: null });
    expect((await http('GET /v1/kv?from=s/b&to=s/d&reverse&keysOnly=true')).json.items).toEqual(
      ['s/c', 's/b'].map((key) => ({ key, revision: expect.any(Number), expiresAt: null })),
    );
  });

  it('reports keys of other types', async () => {
    const redis = new Redis(splitAddress(node.redis));
    await redis.hset('hash', 'f', 'v').finally(() => redis.disconnect());
    expect((await http('GET /v1/kv/hash')).json).toMatchObject({ status: 409, code: 'WRONG_TYPE' });
    expect((await http('GET /v1/kv?prefix=hash')).json.items).toMatchObject([
      { type: 'hash', value: null },
    ]);
    expect((await http('POST /v1/batch/get', { keys: ['hash'] })).json.code).toBe('WRONG_TYPE');
  });
});

describe('bad input', () => {
  const batch = (item: object) => ({ items: [{ key: 'bad', value: 'v' }, item] });

  it.each<[number, string, ...Parameters<typeof http>]>([
    [400, 'USAGE', 'PUT /v1/kv/'],
    [400, 'USAGE', 'PUT /v1/kv/bad%zz'],
    [400, 'USAGE', 'PUT /v1/kv/bad?tll=1s'],
    [400, 'USAGE', 'PUT /v1/kv/bad?ttl=60'],
    [400, 'USAGE', 'PUT /v1/kv/bad?ttl=0s'],
    [400, 'USAGE', 'PUT /v1/kv/bad?ttl=1s&ttl=2s'],
    [400, 'USAGE', 'PUT /v1/kv/bad?database=255'],
    [400, 'USAGE', 'PUT /v1/kv/bad?database=0.5'],
    [400, 'USAGE', 'PUT /v1/kv/bad', 'v', { 'if-match': '' }],
    [400, 'USAGE', 'PUT /v1/kv/bad', 'v', { 'if-none-match': '"1"' }],
    [400, 'USAGE', 'GET /v1/kv/bad?read=fast'],
    [400, 'USAGE', 'GET /v1/kv/bad?read=stale'],
    [400, 'USAGE', 'GET /v1/kv?limit=0'],
    [400, 'USAGE', 'GET /v1/kv?cursor=!'],
    [400, 'USAGE', 'GET /v1/jobs/%ff'],
    [400, 'USAGE', 'POST /v1/increment/bad', '5'],
    [400, 'USAGE', 'POST /v1/increment/bad', '', { 'if-match': '*' }],
    [400, 'USAGE', 'POST /v1/increment/bad?by=9223372036854775808'],
    [400, 'USAGE', 'POST /v1/batch/put', '{'],
    [400, 'USAGE', 'POST /v1/batch/put'],
    [400, 'USAGE', 'POST /v1/batch/put', batch({ key: 'k' })],
    [400, 'USAGE', 'POST /v1/batch/put', batch({ key: 'k', value: null })],
    [400, 'USAGE', 'POST /v1/batch/put', batch({ key: 'k', valueBase64: '!' })],
    [400, 'USAGE', 'POST /v1/batch/put', batch({ key: '\ud800', value: '' })],
    [400, 'USAGE', 'POST /v1/shards/1/split', { at: 65 }],
    [400, 'USAGE', 'POST /v1/shards/1/split', { at: 64, into: 3 }],
    [403, 'NOT_ALLOWED', 'PUT /v1/kv/bad', 'v', { host: 'localhost.evil.test' }],
    [403, 'NOT_ALLOWED', 'POST /v1/increment/bad', '', { origin: 'http://127.0.0.1:1' }],
    [403, 'NOT_ALLOWED', 'POST /v1/increment/bad', '', { origin: 'null' }],
    [
      403,
      'NOT_ALLOWED',
      'POST /v1/increment/bad',
      '',
      { origin: 'null', 'x-requested-with': 'app' },
    ],
    [403, 'NOT_ALLOWED', 'GET /v1/kv/bad', '', { 'sec-fetch-site': 'cross-site' }],
    [403, 'NOT_ALLOWED', 'PUT /v1/kv/bad', 'v', { 'sec-fetch-site': 'same-origin', host: 'evil' }],
    [404, 'NOT_FOUND', 'GET /v1/kv/bad'],
    [400, 'USAGE', 'POST /v1/shards/split', { into: 257 }],
    [409, 'CONFLICT', 'POST /v1/shards/split', { into: 3 }],
    [404, 'NOT_FOUND', 'POST /v1/shards/99/split'],
    [404, 'NOT_FOUND', 'POST /v1/jobs/99/cancel'],
    [404, 'USAGE', 'GET /v2/kv'],
    [405, 'USAGE', 'POST /v1/kv/bad', 'v'],
    [409, 'CONFLICT', 'POST /v1/shards/1/merge', { source: 3 }],
    [409, 'CONFLICT', 'DELETE /v1/nodes/1'],
    [413, 'LIMIT', 'PUT /v1/kv/bad', 'v'.repeat(MAX_VALUE_BYTES + 1)],
    [
      413,
      'LIMIT',
      'PUT /v1/kv/bad',
      'v'.repeat(MAX_VALUE_BYTES + 1),
      { 'transfer-encoding': 'chunked' },
    ],
    [413, 'LIMIT', 'POST /v1/batch/put', batch({ key: 'k'.repeat(MAX_KEY_BYTES + 1), value: '' })],
    [413, 'LIMIT', 'POST /v1/batch/get', { keys: Array(10_001).fill('k') }],
  ])('%# gets %i %s and writes nothing: %s', async (expected, code, ...request) => {
    const response = await http(...request);
    expect([response.status, response.json]).toMatchObject([expected, { status: expected, code }]);
    expect(response.headers['content-type']).toContain('application/problem+json');
    expect((await http('GET /v1/kv?prefix=bad')).json.items).toEqual([]);
  });

  it.each(['localhost:8', '[::1]:8', 'kv.test'])('accepts the origin and host %s', async (host) => {
    expect(await status('PUT /v1/kv/ok', 'v', { host, origin: `http://${host}` })).toBe(200);
  });
});

describe('connections', () => {
  it('runs pipelined requests in order', async () => {
    const last = 'GET /v1/kv/p HTTP/1.0\r\n\r\n';
    const puts = ['old', 'new'].map((value) => rawRequest('PUT /v1/kv/p', 3, value));
    expect(await text(sendRaw(node.http, puts.join('') + last))).toMatch(/\r\n\r\nnew$/);
  });

  it('does not report a running write as rejected when garbage follows it', async () => {
    expect(await text(sendRaw(node.http, 'garbage\r\n'))).toMatch(/^HTTP\/1.1 400/);
    const socket = sendRaw(node.http, rawRequest('PUT /v1/kv/g', 1, 'vgarbage\r\n'));
    expect(await text(socket)).not.toMatch(/^HTTP\/1.1 400/);
  });

  it('sheds large transfers while others hold the buffer, then recovers', async () => {
    const value = 'v'.repeat(MAX_VALUE_BYTES);
    await http('PUT /v1/kv/large', value);
    const readers = [1, 2].map(() => sendRaw(node.http, rawRequest('GET /v1/kv/large')));
    await Promise.all(readers.map((socket) => once(socket, 'readable')));
    const { json, headers } = await http('GET /v1/kv/large');
    expect([json.status, json.code, headers['retry-after']]).toEqual([503, 'OVERLOADED', '1']);
    expect(await status('PUT /v1/kv/medium', value.slice(0, 300 * 1024))).toBe(503);
    expect(await status('PUT /v1/kv/small', value.slice(0, 200 * 1024))).toBe(200);
    for (const socket of readers) socket.destroy();
    await waitFor('free buffers', async () => (await status('GET /v1/kv/large')) === 200);
  });

  describe('slow clients', () => {
    const impatient = useNode({ receiveTimeoutMs: 500 });

    it('are disconnected, and a partial body is not stored', async () => {
      const partial = ['GET /livez HT', rawRequest('PUT /v1/kv/slow', 10, 'half')];
      const replies = await Promise.all(
        partial.map((bytes) => text(sendRaw(impatient.http, bytes))),
      );
      for (const reply of replies) expect(reply).toMatch(/^HTTP\/1.1 408/);
      expect((await send(impatient.http, 'GET /v1/kv/slow')).status).toBe(404);
    });
  });
});

describe('administration', () => {
  const shardCount = async () => (await http('GET /v1/shards')).json.shards.length;

  async function runJob(...request: Parameters<typeof http>) {
    const started = await http(...request);
    expect(started.status, started.text).toBe(202);
    const base = `http://node${request[0].split(' ')[1]}`;
    const { pathname } = new URL(started.headers.location!, base);
    const { job } = (await http(`GET ${pathname}?wait=30s`)).json;
    expect(job.state).toBe('done');
    return job;
  }

  it('splits once per idempotency key, merges and creates shards', async () => {
    expect(await status('POST /v1/shards/1/split?dryRun')).toBe(200);
    expect((await http('GET /v1/jobs')).json).toEqual({ jobs: [] });
    const split = () => runJob('POST /v1/shards/1/split', '', { 'idempotency-key': 'once' });
    const job = await split();
    expect((await split()).id).toBe(job.id);
    expect(await shardCount()).toBe(5);
    await runJob('POST /v1/shards/1/merge', { source: job.shards[1] });
    expect(await shardCount()).toBe(4);
    expect((await runJob('POST /v1/shards/split', { into: 4 })).shards).toEqual([1, 2, 3, 4]);
    await runJob('POST /v1/shards', { slots: [0, 63] });
    expect((await http('GET /v1/status')).json.shards[0].slots).toEqual([0, 63]);
    expect((await http('GET /v1/nodes')).json.nodes[0].addresses.http).toBe(node.http);
  });

  it('describes its routes', async () => {
    const { paths } = (await http('GET /openapi.json')).json;
    const { parameters, requestBody, responses } = paths['/v1/kv/{key}'].put;
    expect(parameters).toContainEqual(expect.objectContaining({ in: 'query', name: 'ttl' }));
    expect(Object.keys(requestBody.content)).toEqual(['application/octet-stream']);
    expect(Object.keys(responses.default.content)).toEqual(['application/problem+json']);
    expect(paths['/v1/shards/{id}/split'].post.responses).toHaveProperty('202');
  });
});
