/** What anonymous clients and single users can take from the other clients of the HTTP port. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { MAX_VALUE_BYTES } from '../../../src/api/limits.js';
import { connect as connectClient } from '../../../src/client/connect.js';
import { splitAddress } from '../../../src/common/address.js';
import { ANONYMOUS_BYTES } from '../../../src/server/http/flow-control.js';
import { waitFor } from '../support.js';
import { send, useNode } from './support.js';

const PASSWORD = 'a long enough password';
const basic = (user: string) => `Basic ${Buffer.from(`${user}:${PASSWORD}`).toString('base64')}`;

async function open(address: string, bytes: string) {
  const socket = connect(splitAddress(address)).on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  await once(socket, 'connect');
  socket.write(bytes);
  return socket;
}

const head = (line: string, ...headers: string[]) =>
  [`${line} HTTP/1.1`, 'Host: localhost', ...headers, '', ''].join('\r\n');

describe('large requests', () => {
  const node = useNode();

  it('rejects an object with 1.5 million fields at its start', async () => {
    const fields = Array.from({ length: 1_500_000 }, (_, i) => `"${i.toString(36)}":1`);
    // The missing brace shows that the parser did not get to the end.
    const { json } = await send(node.http, 'POST /v1/txn', `{${fields.join()}`);
    expect(json).toMatchObject({ code: 'LIMIT', detail: expect.stringContaining('32 fields') });
  });

  it('runs the largest transaction, and streams its results', { tags: ['nightly'] }, async () => {
    const success = Array.from({ length: 10_000 }, (_, i) => ({
      op: 'put',
      key: `{t}${i}`,
      value: 'v',
      ttlMs: 600_000,
    }));
    const { json } = await send(node.http, 'POST /v1/txn?timeout=60s', { success });
    expect(json.results.map(({ key }: { key: string }) => key)).toEqual(
      success.map(({ key }) => key),
    );
    const page = (await send(node.http, 'GET /v1/kv?prefix={t}&limit=500')).json;
    expect([page.items.length, typeof page.cursor]).toEqual([500, 'string']);
  });

  it('stores every chunk of a body that arrives in one packet', async () => {
    const put = head('PUT /v1/kv/packet', 'Transfer-Encoding: chunked');
    const get = head('GET /v1/kv/packet', 'Connection: close');
    const socket = await open(node.http, `${put}3\r\nabc\r\n3\r\ndef\r\n0\r\n\r\n${get}`);
    expect(await text(socket)).toMatch(/\r\n\r\nabcdef$/);
  });

  it('answers a deep pipeline, and reads a body of one-byte chunks', async () => {
    const chunked = head('PUT /v1/kv/chunks', 'Transfer-Encoding: chunked');
    const socket = await open(
      node.http,
      `${head('GET /livez').repeat(1000)}${chunked}${'1\r\nx\r\n'.repeat(50_000)}0\r\n\r\n` +
        head('GET /v1/kv/chunks', 'Connection: close'),
    );
    const replies = await text(socket);
    expect(replies.match(/HTTP\/1.1 200/g)).toHaveLength(1002);
    expect(replies.endsWith(`\r\n\r\n${'x'.repeat(50_000)}`)).toBe(true);
  });
});

describe('with users', () => {
  const maxConnections = 500;
  const node = useNode({ maxConnections }, { bufferedBytes: 4 * MAX_VALUE_BYTES });
  const as = (user: string, line: string, body?: string) =>
    send(node.http, line, body, { authorization: basic(user), connection: 'close' });

  beforeAll(async () => {
    const endpoints = [node.grpc];
    const password = PASSWORD;
    const first = await connectClient({ endpoints });
    const rights = ['read', 'write', 'admin'] as const;
    const settings = { password, rights, readKeys: ['*'], writeKeys: ['*'] };
    await first.admin.users.add('ann', settings).finally(() => first.close());
    const ann = await connectClient({ endpoints, user: 'ann', password });
    await ann.admin.users.add('bob', settings).finally(() => ann.close());
  });

  it('closes anonymous connections to admit a user', async () => {
    const loggedIn = await open(node.http, head('GET /v1/jobs', `Authorization: ${basic('ann')}`));
    await once(loggedIn, 'data');
    for (let i = 0; i < maxConnections + 10; i++) await open(node.http, head('GET /livez'));
    expect((await as('bob', 'PUT /v1/kv/k', 'v')).status).toBe(200);
    loggedIn.write(head('GET /livez'));
    expect(String(await once(loggedIn, 'data'))).toMatch(/^HTTP\/1.1 200/);
  });

  it('admits a user when another has every connection', async () => {
    const request = head('GET /v1/kv/k', `Authorization: ${basic('ann')}`);
    for (let i = 0; i < maxConnections; i++) await once(await open(node.http, request), 'data');
    expect((await as('ann', 'GET /v1/kv/k')).json).toMatchObject({ code: 'OVERLOADED' });
    expect((await as('bob', 'PUT /v1/kv/k', 'v')).status).toBe(200);
  });

  it('limits the memory of unfinished anonymous requests', async () => {
    const partial = `GET /${'a'.repeat(110_000)}`;
    let closed = 0;
    for (let i = 0; i < 450; i++)
      (await open(node.http, partial)).resume().on('close', () => closed++);
    const mostOpen = ANONYMOUS_BYTES / 90_000;
    await waitFor('connections to be closed', async () => 450 - closed <= mostOpen, 10_000);
    expect((await as('bob', 'PUT /v1/kv/k', 'v'.repeat(1 << 20))).status).toBe(200);
  });

  it('keeps part of the body budget from a user whose clients do not read', async () => {
    await as('ann', 'PUT /v1/kv/large', 'v'.repeat(MAX_VALUE_BYTES));
    const statuses: string[] = [];
    for (let i = 0; i < 5; i++) {
      const request = head('GET /v1/kv/large', `Authorization: ${basic('ann')}`);
      const socket = await open(node.http, request);
      await once(socket, 'readable');
      statuses.push(String(socket.read(12)).slice(-3));
    }
    expect(statuses).toEqual(['200', '200', '503', '503', '503']);
    expect((await as('bob', 'GET /v1/kv/large')).status).toBe(200);
  });

  it('does not invite a retry of a transaction whose results do not fit', async () => {
    for (let i = 0; i < 2; i++) {
      const request = head('GET /v1/kv/large', `Authorization: ${basic('bob')}`);
      await waitFor('room for a reader', async () => {
        const socket = await open(node.http, request);
        await once(socket, 'readable');
        return String(socket.read(12)).endsWith('200');
      });
    }
    const success = [
      { op: 'increment', key: 'count' },
      { op: 'get', key: 'large' },
    ];
    const { json } = await as('bob', 'POST /v1/txn', JSON.stringify({ success }));
    expect(json).toMatchObject({ code: 'OUTCOME_UNKNOWN', retryable: false });
    expect((await as('bob', 'GET /v1/kv/count')).text).toBe('1');
  });
});

describe('a burst of new connections', { tags: ['nightly'] }, () => {
  const node = useNode();

  it('accepts uploads that arrive while their login is being checked', async () => {
    const client = await connectClient({ endpoints: [node.grpc] });
    await client.admin.users
      .add('ann', { password: PASSWORD, rights: ['admin'] })
      .finally(() => client.close());
    const sockets = [];
    for (let i = 0; i < 1000; i++) sockets.push(await open(node.http, ''));
    const headers = [`Authorization: ${basic('ann')}`, 'Content-Length: 70000'];
    const upload = Buffer.from(head('PUT /unknown', ...headers) + 'v'.repeat(70_000));
    const statuses = sockets.map(
      (socket) =>
        new Promise((resolve) => {
          socket.once('data', (data) => resolve(String(data).slice(9, 12)));
          socket.once('close', () => resolve('closed')).write(upload);
        }),
    );
    expect(new Set(await Promise.all(statuses))).toEqual(new Set(['404']));
  }, 60_000);
});
