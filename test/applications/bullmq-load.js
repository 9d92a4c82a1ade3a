/**
 * The load of the BullMQ benchmarks: `node bullmq-load.js PORT PREFIX JOBS`. Uses a new queue, and
 * retains the completed jobs. Prints JSON metrics.
 */
import { randomUUID } from 'node:crypto';
import { Queue, Worker } from 'bullmq';

const CONCURRENCY = 50;
const [port, prefix, count] = process.argv.slice(2);
const jobCount = Number(count);
const options = { prefix, connection: { host: '127.0.0.1', port: Number(port) } };

async function jobsPerSecond(action) {
  const startedAt = performance.now();
  await action();
  return (1000 * jobCount) / (performance.now() - startedAt);
}

const queue = new Queue(randomUUID(), options);
const worker = new Worker(queue.name, async () => undefined, {
  ...options,
  concurrency: CONCURRENCY,
  autorun: false,
});
await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);

let added = 0;
async function produce() {
  while (added < jobCount) await queue.add('job', { number: added++ });
}

const consume = () =>
  new Promise((resolve, reject) => {
    let completed = 0;
    worker.on('completed', () => ++completed === jobCount && resolve());
    worker.on('error', reject).run().catch(reject);
  });

const metrics = {
  'added jobs/s': await jobsPerSecond(() =>
    Promise.all(Array.from({ length: CONCURRENCY }, produce)),
  ),
  'processed jobs/s': await jobsPerSecond(consume),
};
console.log(JSON.stringify(metrics));
await worker.close();
await queue.close();
