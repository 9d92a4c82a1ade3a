/**
 * Exercises a Redis library with its default settings: `node libraries.js NAME PORT PORT PORT`.
 * Cooperating clients use different ports. Exits non-zero on failure.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';

const [name, ...ports] = process.argv.slice(2);
const nodes = ports.map((port) => ({ host: '127.0.0.1', port: Number(port) }));
const urls = ports.map((port) => `redis://127.0.0.1:${port}`);
const times = (length, action) => Array.from({ length }, (_, i) => action(i));

async function waitUntil(condition) {
  while (!(await condition())) await sleep(20);
}

/** BullMQ would otherwise log an error and carry on. */
function exitOnError(error) {
  console.error(error);
  process.exit(1);
}

async function bullmq() {
  const { FlowProducer, Queue, QueueEvents, Worker } = await import('bullmq');
  const processors = {
    double: (job) => 2 * job.data,
    flaky: (job) => (job.attemptsMade < 2 ? Promise.reject(new Error('try again')) : 'recovered'),
    sum: async (job) => Object.values(await job.getChildrenValues()).reduce((a, b) => a + b),
    report: (job) => job.updateProgress(50),
  };
  const queue = new Queue('jobs', { connection: nodes[0] });
  const events = new QueueEvents('jobs', { connection: nodes[1], lastEventId: '0' });
  const flows = new FlowProducer({ connection: nodes[2] });
  const workers = nodes.map(
    (connection) => new Worker('jobs', async (job) => processors[job.name](job), { connection }),
  );
  const components = [...workers, events, flows, queue];
  for (const component of components) component.on('error', exitOnError);
  queue.setMaxListeners(0);
  const run = async (...job) => (await queue.add(...job)).waitUntilFinished(events);

  const batch = await queue.addBulk(times(50, (data) => ({ name: 'double', data })));
  assert.deepEqual(
    await Promise.all(batch.map((job) => job.waitUntilFinished(events))),
    times(50, (i) => 2 * i),
  );

  assert.equal(await run('flaky', {}, { attempts: 3, backoff: 20 }), 'recovered');
  await assert.rejects(run('flaky', {}, { attempts: 2 }), /try again/);

  const delayed = once(events, 'delayed');
  assert.equal(await run('double', 4, { delay: 200, priority: 1, jobId: 'later' }), 8);
  assert.equal((await delayed)[0].jobId, 'later');

  const progress = once(events, 'progress');
  await run('report', {});
  assert.equal((await progress)[0].data, 50);

  const children = [1, 2, 3].map((data) => ({ queueName: 'jobs', name: 'double', data }));
  const flow = await flows.add({ queueName: 'jobs', name: 'sum', children });
  assert.equal(await flow.job.waitUntilFinished(events), 12);

  assert.deepEqual(await queue.getJobCounts('completed', 'failed', 'active', 'delayed'), {
    completed: 57,
    failed: 1,
    active: 0,
    delayed: 0,
  });
  await queue.obliterate();
  assert.equal(await queue.getJob('later'), undefined);
  for (const component of components) await component.close();
}

async function rateLimiter() {
  const { RateLimiterRedis } = await import('rate-limiter-flexible');
  const limiters = nodes.map(
    (node) => new RateLimiterRedis({ storeClient: new Redis(node), points: 20, duration: 600 }),
  );
  const results = await Promise.allSettled(times(60, (i) => limiters[i % 3].consume('user')));
  assert.equal(results.filter(({ status }) => status === 'fulfilled').length, 20);
  assert.equal((await limiters[0].get('user')).consumedPoints, 60);
  await limiters[1].delete('user');
  assert.equal((await limiters[2].consume('user')).remainingPoints, 19);
}

async function redlock() {
  const { default: Redlock } = await import('redlock');
  const [first, second] = nodes.map((node) => new Redlock([new Redis(node)]));
  const resources = times(4, (i) => `account:${i}`);
  const lock = await first.lock(resources, 60_000);
  await assert.rejects(second.lock(resources.slice(2), 60_000), { name: 'LockError' });
  await lock.extend(60_000);
  await lock.unlock();
  await (await second.lock(resources, 60_000)).unlock();
  // The guide warns of this: all nodes have the same keys, so only one client's attempt succeeds.
  const onAllNodes = new Redlock(
    nodes.map((node) => new Redis(node)),
    { retryCount: 0 },
  );
  await assert.rejects(onAllNodes.lock('another', 60_000), { name: 'LockError' });
}

async function keyv() {
  const { createKeyv } = await import('@keyv/redis');
  const [writer, reader] = urls.map((url) => createKeyv(url, { namespace: 'cache' }));
  for (const cache of [writer, reader]) cache.on('error', exitOnError);
  const keys = times(10, (i) => `page:${i}`);
  await writer.setMany(keys.map((key) => ({ key, value: { key } })));
  assert.deepEqual(
    await reader.getMany(keys),
    keys.map((key) => ({ key })),
  );
  await writer.deleteMany(keys.slice(5));
  assert.deepEqual(
    await reader.hasMany(keys),
    times(10, (i) => i < 5),
  );
  assert.equal(await writer.set('brief', 1, 50), true);
  await waitUntil(async () => !(await reader.has('brief')));
  await writer.clear();
  assert.equal(await reader.get(keys[0]), undefined);
}

async function socketIo() {
  const { createAdapter, createShardedAdapter } = await import('@socket.io/redis-adapter');
  const { createClient } = await import('redis');
  const { Server } = await import('socket.io');
  const { io } = await import('socket.io-client');
  for (const adapter of [createAdapter, createShardedAdapter]) {
    const pairs = await Promise.all(
      urls.map(async (url) => {
        const [publisher, subscriber] = await Promise.all(
          times(2, () => createClient({ url }).connect()),
        );
        const http = createServer().listen(0, '127.0.0.1');
        await once(http, 'listening');
        const server = new Server(http, { adapter: adapter(publisher, subscriber) });
        server.on('connection', (socket) => socket.join('room'));
        const client = io(`http://127.0.0.1:${http.address().port}`);
        client.on('question', (answer) => answer(url));
        await once(client, 'connect');
        await subscriber.ping();
        return { server, client };
      }),
    );
    const room = pairs[0].server.to('room');
    const greetings = Promise.all(pairs.map(({ client }) => once(client, 'greeting')));
    room.emit('greeting', 'hello');
    assert.deepEqual((await greetings).flat(), ['hello', 'hello', 'hello']);
    assert.equal((await room.fetchSockets()).length, 3);
    assert.deepEqual((await room.timeout(30_000).emitWithAck('question')).sort(), urls.toSorted());
  }
}

/** Maintenance that BullMQ does in single scripts, however many jobs there are. */
async function bullmqCleanup() {
  const { Queue, Worker } = await import('bullmq');
  const queue = new Queue('backlog', { connection: nodes[0] }).on('error', exitOnError);
  const add = async (count) => {
    for (let i = 0; i < count; i += 500) await queue.addBulk(times(500, () => ({ name: 'job' })));
  };
  const work = async (count, options) => {
    let completed = 0;
    const workers = nodes.slice(0, 2).map((connection) =>
      new Worker('backlog', async () => 'done', { connection, concurrency: 25, ...options })
        .on('error', exitOnError)
        .on('failed', (_, error) => exitOnError(error))
        .on('completed', () => completed++),
    );
    await waitUntil(() => completed >= count);
    await Promise.all(workers.map((worker) => worker.close()));
  };
  const counts = () => queue.getJobCounts('completed', 'failed', 'waiting');

  await add(10_000);
  await work(10_000, {});
  await add(500);
  await work(500, { removeOnComplete: { count: 100 } });
  assert.deepEqual(await counts(), { completed: 100, failed: 0, waiting: 0 });

  await add(5000);
  await queue.drain();
  assert.deepEqual(await counts(), { completed: 100, failed: 0, waiting: 0 });

  await add(10_000);
  await queue.obliterate({ count: 20_000 });
  assert.deepEqual(await new Redis(urls[2]).keys('bull:backlog:*'), []);
}

const libraries = {
  bullmq,
  'bullmq-cleanup': bullmqCleanup,
  'rate-limiter-flexible': rateLimiter,
  redlock,
  keyv,
  'socket.io': socketIo,
};
await libraries[name]();
process.exit(0);
