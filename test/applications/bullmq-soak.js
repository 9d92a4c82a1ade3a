/**
 * Runs a BullMQ queue through Sentinel discovery: `node bullmq-soak.js PORT...`. When its input
 * ends, it waits until every acknowledged job has been processed, and prints their number.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';

const PRODUCERS = 5;
const INTERVAL_MS = 200;
const sentinels = process.argv.slice(2).map((port) => ({ host: '127.0.0.1', port: Number(port) }));
// A worker blocks for up to 10 s.
const connection = { name: 'mymaster', sentinels, socketTimeout: 15_000 };
const ignore = () => undefined;

const pending = new Set();
const queue = new Queue('soak', { connection }).on('error', ignore);
new Worker('soak', async (job) => void pending.delete(job.data.id), {
  connection,
  concurrency: 20,
  stalledInterval: 5000,
  maxStalledCount: 100,
}).on('error', ignore);

let isRunning = true;
let nextId = 0;
let acknowledged = 0;
process.stdin.resume().on('end', () => {
  isRunning = false;
});

async function produce() {
  while (isRunning) {
    const id = nextId++;
    const options = { removeOnComplete: 1000, delay: id % 5 === 0 ? 5000 : 0 };
    pending.add(id);
    const added = queue.add('job', { id, payload: 'x'.repeat(200) }, options).then(
      () => acknowledged++,
      () => pending.delete(id),
    );
    await Promise.all([added, sleep(INTERVAL_MS)]);
  }
}

await Promise.all(Array.from({ length: PRODUCERS }, produce));
while (pending.size > 0) await sleep(INTERVAL_MS);
console.log(acknowledged);
process.exit(0);
