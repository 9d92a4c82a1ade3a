/** The REST routes on real HTTP and RESP servers, with small limits and a router that the test controls. */
import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { connect } from 'node:net';
import { json, text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { RkvError } from '../../../../src/common/errors.js';
import { ApiMetrics } from '../../../../src/common/metrics.js';
import { startRespServer } from '../../../../src/redis/server.js';
import type { RespLimits } from '../../../../src/redis/types.js';
import { startHttpServer } from '../../../../src/server/http/server.js';
import type { HttpServerOptions } from '../../../../src/server/http/types.js';
import {
  type CompletionOrder,
  FakeRouter,
  serverOptions,
} from '../../../redis/support/fake-server.js';

const error = (pattern: string) => ({ error: expect.stringMatching(pattern) });

interface Setup {
  readonly order?: CompletionOrder;
  readonly limits?: Partial<RespLimits>;
  readonly bufferedBytes?: number;
}

async function start({ order = () => 0, limits = {}, bufferedBytes = 1e8 }: Setup = {}) {
  const router = new FakeRouter(order);
  const options = serverOptions(router);
  const redis = await startRespServer({ ...options, listen: null, listenCluster: null, limits });
  const http = await startHttpServer({
    ...options,
    metrics: new ApiMetrics(),
    allowedHosts: [],
    limits: { connections: 8, receiveTimeoutMs: 60_000, bufferedBytes, defaultTimeoutMs: 60_000 },
    kv: { abandon: () => undefined },
    redisGateway: redis.gateway,
  } as unknown as HttpServerOptions);
  // Consecutive requests share a connection.
  const agent = new Agent({ keepAlive: true });
  onTestFinished(async () => {
    agent.destroy();
    await Promise.all([redis.close(), http.close()]);
  });

  /** Sends a POST if there is a body, and otherwise a GET. */
  async function open(path: string, body?: unknown, headers = {}): Promise<IncomingMessage> {
    const sent = request(`http://${http.address}/upstash${path}`, {
      agent,
      method: body === undefined ? 'GET' : 'POST',
      headers: { authorization: 'Bearer any', ...headers },
    });
    const [response] = await once(sent.end(JSON.stringify(body)), 'response');
    return response;
  }
  async function call(path: string, body?: unknown, headers = {}) {
    const response = await open(path, body, headers);
    return [response.statusCode, await json(response)];
  }
  return { router, redis, port: Number(http.address.split(':')[1]), open, call };
}

/** `*3`, `$3 SET`, `$1 k` and `$972` take 26 bytes with their line ends, and the value's end takes two. */
const LARGEST_SET = ['SET', 'k', 'é'.repeat(486)];
const SIZE_LIMITS = { maxRequestBytes: 1000, maxArguments: 5, sizeOption: 'memory' };

it.each([
  ['arguments', ['RPUSH', 'k', 1, 2, 3], ['RPUSH', 'k', 1, 2, 3, 4]],
  ['bytes', LARGEST_SET, ['SET', 'kk', LARGEST_SET[2]!]],
])('refuses only the command that has too many %s', async (_, largest, tooLarge) => {
  const { call } = await start({ limits: SIZE_LIMITS });
  const refusal = error('^ERR .*the limit is 1000 bytes and 5 arguments');
  const toPath = (command: (string | number)[]) => `/${command.map(encodeURIComponent).join('/')}`;
  expect(await call('/multi-exec', [['INCR', 'n'], tooLarge])).toEqual([400, refusal]);
  expect(await call('/pipeline', [['INCR', 'n'], tooLarge, largest, ['INCR', 'n']])).toEqual([
    200,
    [{ result: 1 }, refusal, { result: expect.anything() }, { result: 2 }],
  ]);
  expect(await call(toPath(tooLarge))).toEqual([400, refusal]);
  expect(await call(toPath(largest))).toEqual([200, { result: expect.anything() }]);
});

it('does not take a token in the query for an argument', async () => {
  const { call } = await start();
  expect(await call('/rpush/list/a?_token=secret')).toEqual([400, error('Authorization')]);
  expect(await call('/rpush/list/_token?a=_token')).toEqual([200, { result: 3 }]);
});

it('does not ask to retry a script that has run, even if memory is short', async () => {
  const { call } = await start({ bufferedBytes: 1 });
  const script = "redis.call('INCR', 'n') return redis.error_reply('LONG ' .. ('x'):rep(20000))";
  expect(await call(`/eval/${encodeURIComponent(script)}/0`)).toEqual([400, error('^LONG x')]);
  expect(await call('/get/n')).toEqual([200, { result: '1' }]);
});

it('runs the request that follows a failed one on the same connection', async () => {
  const { call, router, redis } = await start({ order: 'manual' });
  const failed = call('', ['INCR', 'n']);
  await expect.poll(() => router.held).toHaveLength(1);
  router.held[0]!.respond(new RkvError('OUTCOME_UNKNOWN', 'the leader is gone'));
  expect(await failed).toEqual([400, error('^UNKNOWNOUTCOME')]);
  const [client] = redis.clients();

  expect(await call('/multi-exec', [['NOSUCH']])).toEqual([400, error('unknown command')]);
  const next = call('', ['INCR', 'n']);
  await expect.poll(() => router.held).toHaveLength(1);
  router.held[0]!.finish();
  expect(await next).toEqual([200, { result: 1 }]);
  expect(redis.clients().map(({ id }) => id)).toEqual([client!.id]);
});

it('reads bodies that arrive with their headers, later, in chunks, or not at all', async () => {
  const { port } = await start();
  const head = (path: string, field: string) =>
    `POST /upstash${path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer any\r\n${field}\r\n\r\n`;
  const socket = connect(port, '127.0.0.1').setEncoding('utf8');
  onTestFinished(() => void socket.destroy());
  let received = '';
  socket.on('data', (chunk) => {
    received += chunk;
  });
  const results = () => received.match(/\{.*?\}/g)?.map((body) => JSON.parse(body).result);
  const chunked = 'Transfer-Encoding: chunked';
  socket.write(
    `${head('/echo', 'Content-Length: 2')}é` +
      `${head('/echo', chunked)}1\r\na\r\n1\r\nb\r\n0\r\n\r\n` +
      `${head('/ping', chunked)}0\r\n\r\n`,
  );
  await expect.poll(results).toEqual(['é', 'ab', 'PONG']);
  socket.write(`${head('/echo', 'Content-Length: 2\r\nExpect: 100-continue')}c`);
  await expect.poll(() => received).toContain('100 Continue');
  socket.write('d');
  await expect.poll(results).toEqual(['é', 'ab', 'PONG', 'cd']);
});

it('refuses a page whose host name was rebound to the node', async () => {
  const { call, router } = await start();
  const headers = { host: 'example.com', 'sec-fetch-site': 'same-origin' };
  expect(await call('', ['SET', 'a', 1], headers)).toEqual([403, error('host name')]);
  expect(router.executed).toBe(0);
});

it('disconnects a subscriber that does not read', async () => {
  const { call, open, redis } = await start({ limits: { subscriberOutputBytes: 1024 * 1024 } });
  const subscription = await open('/subscribe/news');
  const [subscriber] = redis.clients();
  const message = Buffer.alloc(256 * 1024, 'x');
  while (redis.clients().includes(subscriber!)) {
    subscriber!.control.sendPush([Buffer.from('message'), Buffer.from('news'), message]);
    await call('/ping');
  }
  await expect(text(subscription)).rejects.toThrow('aborted');
});

it('ends subscriptions and refuses commands when the node stops', async () => {
  const { call, open, redis } = await start();
  const subscription = await open('/subscribe/news');
  await redis.close();
  expect(await text(subscription)).toBe('data: subscribe,news,1\n\n');
  expect(await call('/ping')).toEqual([503, error('^TRYAGAIN')]);
});
