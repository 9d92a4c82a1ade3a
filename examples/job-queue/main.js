/**
 * Processes BullMQ jobs while every node is killed in turn and the keyspace is split, then checks that
 * each acknowledged job completed. Run it with `npm start`, which provides a temporary cluster.
 */
import { execFile } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Queue, Worker } from 'bullmq';

const RKV = fileURLToPath(new URL('../../bin/run.js', import.meta.url));
const FAULTS = [
  ['cluster kill 2', 'cluster restart 2'],
  ['shard split 4'],
  // BullMQ is connected to node 1, and reconnects when it is back.
  ['cluster kill 1', 'cluster restart 1'],
  ['cluster kill 3', 'cluster restart 3'],
];
const STALL_TIMEOUT_MS = 90_000;
/** BullMQ lists jobs in one script, which would time out on thousands of keys across shards. */
const PAGE_SIZE = 100;

const jobCount = Number(process.argv[2] ?? 5000);
if (!process.env.REDIS_URL || !Number.isInteger(jobCount) || jobCount < 1) {
  console.error('Usage: npm start [-- NUMBER_OF_JOBS]');
  process.exit(2);
}

const connection = { url: process.env.REDIS_URL };
const queue = new Queue('squares', { connection });
let runs = 0;
async function square({ data }) {
  runs++;
  return data * data;
}
// A job whose delivery was cut off is retried when its lock expires, by default after a minute.
const recovery = { lockDuration: 10_000, stalledInterval: 2000, maxStalledCount: 10 };
const worker = new Worker('squares', square, { connection, concurrency: 20, ...recovery });

let errorCount = 0;
for (const client of [queue, worker]) client.on('error', () => errorCount++);

const acknowledged = [];
let nextNumber = 0;

async function produceUpTo(end) {
  while (nextNumber < end) {
    const number = nextNumber++;
    try {
      // The ID prevents a duplicate when the client resends the command after reconnecting.
      acknowledged.push(await queue.add('square', number, { jobId: `job-${number}` }));
    } catch (error) {
      console.log(`Job ${number} was not acknowledged: ${error.message}`);
    }
  }
}

async function inject(commands) {
  for (const command of commands) {
    await promisify(execFile)(process.execPath, [RKV, ...command.split(' ')]);
    console.log(`${`rkv ${command}`.padEnd(24)}${acknowledged.length} added, ${runs} processed`);
  }
}

async function waitForWorker() {
  let completed = 0;
  let progressedAt = Date.now();
  while (Date.now() - progressedAt < STALL_TIMEOUT_MS) {
    const counts = await queue.getJobCounts('waiting', 'active', 'completed');
    if (counts.waiting + counts.active === 0) return;
    if (counts.completed > completed) progressedAt = Date.now();
    completed = counts.completed;
    await sleep(250);
  }
}

for (const [i, commands] of FAULTS.entries()) {
  const end = (jobCount * (i + 1)) / FAULTS.length;
  await Promise.all([inject(commands), ...Array.from({ length: 8 }, () => produceUpTo(end))]);
}
await waitForWorker();

// Check what the cluster has stored, not what the worker remembers.
const results = new Map();
for (let start = 0; start < jobCount; start += PAGE_SIZE) {
  const page = await queue.getCompleted(start, start + PAGE_SIZE - 1);
  for (const job of page) results.set(job.id, job.returnvalue);
}
const lost = acknowledged.filter(({ id, data }) => results.get(id) !== data * data);
console.log(
  `\n${acknowledged.length} acknowledged, ${results.size} completed, ${lost.length} lost`,
);
console.log(`${runs - results.size} repeated runs, ${errorCount} errors handled by BullMQ`);
await worker.close();
await queue.close();
process.exitCode = lost.length === 0 && acknowledged.length > 0 ? 0 : 1;
