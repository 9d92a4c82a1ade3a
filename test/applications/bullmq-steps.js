/**
 * The operations whose cost the `queue-costs` benchmark measures:
 * `node bullmq-steps.js PORT QUEUE JOBS PAYLOAD_BYTES STEP...`. The queue's keys share a hash tag.
 */
import { randomBytes } from 'node:crypto';
import { FlowProducer, Queue, Worker } from 'bullmq';

const CONCURRENCY = 50;
const BULK_JOBS = 1000;
const [port, queueName, count, payloadBytes, ...steps] = process.argv.slice(2);
const options = { prefix: '{bull}', connection: { host: '127.0.0.1', port: Number(port) } };
const queue = new Queue(queueName, options);
const jobs = Array.from({ length: Number(count) }, (_, number) => ({
  name: 'job',
  queueName,
  data: { number, text: randomBytes(payloadBytes / 2).toString('hex') },
}));

const STEPS = {
  async add() {
    const remaining = jobs.values();
    const produce = async () => {
      for (const { name, data } of remaining) await queue.add(name, data);
    };
    await Promise.all(Array.from({ length: CONCURRENCY }, produce));
  },
  async process() {
    const worker = new Worker(queueName, async () => undefined, {
      ...options,
      concurrency: CONCURRENCY,
    });
    let completed = 0;
    await new Promise((resolve, reject) => {
      worker.on('completed', () => ++completed === jobs.length && resolve()).on('error', reject);
    });
    await worker.close();
  },
  async addBulk() {
    for (let i = 0; i < jobs.length; i += BULK_JOBS)
      await queue.addBulk(jobs.slice(i, i + BULK_JOBS));
  },
  async flow() {
    const producer = new FlowProducer(options);
    await producer.add({ name: 'parent', queueName, children: jobs });
    await producer.close();
    // A flow does not report the errors of its transaction.
    if ((await queue.getWaitingCount()) < jobs.length) throw new Error('the flow was not added');
  },
  obliterate: () => queue.obliterate(),
};

await queue.waitUntilReady();
for (const step of steps) await STEPS[step]();
await queue.close();
