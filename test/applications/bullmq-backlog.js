/**
 * Grows or drains the BullMQ backlog of the `cold` benchmark, and prints JSON metrics. Reads
 * `{ address, action: 'add' | 'drain', payloads }` from standard input, with `jobs` or `durationMs`.
 */
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';

const CONCURRENCY = 50;
const { address, action, payloads, jobs = Infinity, durationMs } = await json(process.stdin);
const [host, port] = address.split(':');
const options = { prefix: '{bull}', connection: { host, port: Number(port) } };

let started = 0;
let completed = 0;
let errors = 0;
let backlog;

/** Only a timed run tolerates errors. Otherwise, the backlog would lack jobs. */
function onError(error) {
  if (durationMs === undefined) throw error;
  errors++;
}

const queue = new Queue('backlog', options).on('error', onError);

async function produce() {
  while (started < jobs) {
    const payload = payloads[started++ % payloads.length];
    await queue.add('job', payload, { removeOnComplete: true }).then(() => completed++, onError);
  }
}

const add = () => Promise.all(Array.from({ length: CONCURRENCY }, produce));

async function drain() {
  backlog = await queue.getWaitingCount();
  await new Promise((resolve) => {
    new Worker(queue.name, async () => undefined, { ...options, concurrency: CONCURRENCY })
      .on('completed', () => ++completed === backlog && resolve())
      .on('failed', (_, error) => onError(error))
      .on('error', onError);
  });
}

const startedAt = performance.now();
const work = { add, drain }[action]();
await (durationMs === undefined ? work : Promise.race([work, sleep(durationMs)]));
const metrics = {
  'jobs/s': (1000 * completed) / (performance.now() - startedAt),
  ...(backlog !== undefined && { 'jobs left': backlog - completed }),
  errors,
};
// Closing the connections would wait for a server that may not respond.
process.stdout.write(JSON.stringify(metrics), () => process.exit());
