/** Reads and updates one path of JSON documents, and compares that with GET and SET of the same text. */
import assert from 'node:assert/strict';
import { cpuTimeMs, waitUntilIdle } from '../lib/process.js';
import { type CommandArgs, connectPool } from './resp-client.js';
import { onRespServers, type RespServer } from './resp-servers.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';
import { runTraffic } from './traffic.js';

const SIZES = [
  { label: '1 KiB', bytes: 1024, keys: 2000, clients: 64, warmUpRuns: 2 },
  { label: '1 MiB', bytes: 1024 * 1024, keys: 16, clients: 4, warmUpRuns: 1 },
];
const RUN_MS = 1500;
const IDLE_MS = 400;
const TIMEOUT_MS = 30_000;

/** An order of about `bytes`. The members that the workloads address come last, which costs rkv the most. */
function orderText(bytes: number): string {
  const items: object[] = [];
  const order = {
    customer: { name: 'Ada Lovelace', city: 'London' },
    items,
    status: 'new',
    views: 0,
  };
  for (let length = JSON.stringify(order).length; length < bytes; ) {
    const id = items.length;
    const item = { sku: `item-${id}`, quantity: 1 + (id % 5), price: id + 0.95, tags: ['sale'] };
    items.push(item);
    length += JSON.stringify(item).length + 1;
  }
  return JSON.stringify(order);
}

/** The command of each workload, for a string and a document that both hold `text`. */
function workloadsFor(text: Buffer) {
  let version = 0;
  return {
    GET: (id) => ['GET', `string:${id}`],
    'JSON.GET of a path': (id) => ['JSON.GET', `json:${id}`, '$.status'],
    SET: (id) => ['SET', `string:${id}`, text],
    'JSON.SET of a path': (id) => ['JSON.SET', `json:${id}`, '$.status', `"step ${version++}"`],
    'JSON.NUMINCRBY': (id) => ['JSON.NUMINCRBY', `json:${id}`, '$.views', 1],
    'JSON.SET of the root': (id) => ['JSON.SET', `json:${id}`, '$', text],
  } satisfies Record<string, (id: number) => CommandArgs>;
}

async function* measure(
  server: RespServer,
  { scope, quick, cases, repeats }: BenchContext,
): AsyncGenerator<Sample> {
  for (const { label, bytes, keys, clients, warmUpRuns } of SIZES) {
    const workloads = workloadsFor(Buffer.from(orderText(bytes)));
    const selected = Object.entries(workloads).filter(([name]) => cases.test(`${name}, ${label}`));
    const callers = await connectPool(scope, `127.0.0.1:${server.port}`, clients, TIMEOUT_MS);
    for (const create of [workloads.SET, workloads['JSON.SET of the root']]) {
      let id = 0;
      const { errors } = await runTraffic({
        callers,
        requests: keys,
        nextCommand: () => create(id++),
      });
      assert.equal(errors, 0, 'the keys could not be loaded');
    }
    const run = async (command: (id: number) => CommandArgs) => {
      const cpuBefore = cpuTimeMs(server.pids);
      let sent = 0;
      const metrics = await runTraffic({
        callers,
        requests: Infinity,
        signal: AbortSignal.timeout(quick ? RUN_MS / 50 : RUN_MS),
        nextCommand() {
          sent++;
          return command(Math.floor(Math.random() * keys));
        },
      });
      return {
        ...metrics,
        'server CPU µs/op': ((cpuTimeMs(server.pids) - cpuBefore) * 1000) / sent,
      };
    };
    for (let i = 0; i < warmUpRuns; i++) for (const [, command] of selected) await run(command);
    await waitUntilIdle(server.pids, IDLE_MS);
    for (let i = 0; i < repeats; i++)
      for (const [name, command] of selected) {
        const metrics = await run(command);
        await waitUntilIdle(server.pids, IDLE_MS);
        yield { workload: `${name}, ${label}`, metrics };
      }
  }
}

export const JSON_SCENARIO: Scenario = {
  name: 'json',
  description: 'paths of JSON documents of 1 KiB and 1 MiB, beside GET and SET',
  defaultRounds: 1,
  ...onRespServers(measure, ['Kvrocks']),
};
