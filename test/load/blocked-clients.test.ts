/**
 * Thousands of blocked clients on all nodes of a real cluster.
 *
 * @module-tag nightly
 */
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { useSandbox } from '../integration/support.js';
import { spreadLeaders } from '../integration/writers.js';

const sandbox = useSandbox('each');
const numbers = (length: number): string[] => Array.from({ length }, (_, i) => `${i}`);

it('delivers 5,000 elements of five lists to 2,000 blocked clients', async () => {
  // Three nodes and 2,100 clients share one machine.
  sandbox.env.RKV_REQUEST_TIMEOUT_MS = '60000';
  const cluster = await sandbox.up(['-n', '3']);
  await spreadLeaders(cluster);
  const connect = (i: number) =>
    new Redis(`redis://${cluster.nodes[i % 3]?.addresses.redis}`, { retryStrategy: () => null });
  const keys = ['q1', 'q2', 'q3', 'q4', 'q5'];
  const elements = numbers(5000);
  const popped: string[] = [];
  const connections: Redis[] = [];
  onTestFinished(() => {
    for (const connection of connections) connection.disconnect();
  });
  // In batches, so that the listen backlog cannot overflow.
  while (connections.length < 2100) {
    const batch = numbers(100).map((_, i) => connect(i));
    await Promise.all(batch.map((connection) => connection.ping()));
    connections.push(...batch);
  }
  const consuming = connections.slice(100).map(async (consumer) => {
    while (popped.length < elements.length)
      popped.push(...((await consumer.brpop(...keys, 2))?.slice(1) ?? []));
  });
  const producing = connections.slice(0, 100).map(async (producer, i) => {
    for (const element of elements.slice(i * 50, (i + 1) * 50))
      await producer.lpush(keys[i % keys.length]!, element);
  });
  await Promise.all([...consuming, ...producing]);
  expect(popped.sort()).toEqual(elements.sort());
  expect(await connections[0]!.exists(...keys)).toBe(0);
}, 300_000);
