/** The cost of serving blocked clients, counted in routed requests and log entries. */
import { expect, it } from 'vitest';
import { isArrayReply, type Reply } from '../../../src/api/reply.js';
import type { Waiter } from '../../../src/cluster/blocking/waiter.js';
import { RkvError } from '../../../src/common/errors.js';
import { planWait } from '../../../src/kv/commands/blocking.js';
import type { SimNode } from '../node/sim-node.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

const KEYS = ['q1', 'q2', 'q3', 'q4', 'q5'];

interface Workload {
  readonly pop: string;
  readonly push: (i: number) => string;
}

const pushToLists = (i: number): string => `lpush ${KEYS[i % KEYS.length]} e${i}`;

const WORKLOADS: readonly Workload[] = [
  { pop: `brpop ${KEYS.join(' ')} 0`, push: pushToLists },
  { pop: 'blmove q1 q2 LEFT LEFT 0', push: (i) => `rpush q1 e${i}` },
  { pop: 'bzpopmin q1 0', push: (i) => `zadd q1 ${i} e${i}` },
  { pop: 'xreadgroup GROUP g c COUNT 1 BLOCK 0 STREAMS s >', push: (i) => `xadd s * f e${i}` },
];

function parse(line: string) {
  const [name = '', ...args] = line.split(' ');
  return command(name, ...args);
}

/** The pushed elements in a reply. */
function elementsOf(reply: Reply): string[] {
  if (reply instanceof Uint8Array)
    return (
      Buffer.from(reply)
        .toString()
        .match(/^e\d+$/) ?? []
    );
  if (isArrayReply(reply)) return reply.flatMap(elementsOf);
  return (reply as { items?: Reply[] } | null)?.items?.flatMap(elementsOf) ?? [];
}

interface Load {
  readonly waiterCount: number;
  readonly bursts: number;
  readonly burstSize: number;
  readonly hasSlowDisks?: boolean;
}

/**
 * Pushes to clients on all nodes that pop in a loop, and checks that each element arrives once and
 * without errors. Returns the work per push.
 */
async function deliver(
  { pop, push }: Workload,
  { waiterCount, bursts, burstSize, hasSlowDisks }: Load,
) {
  const work = { requests: 0, entries: 0 };
  const scenario = await Scenario.open({
    options: { shards: 4 },
    watcher: {
      onApplied(node) {
        if (node === 1) work.entries++;
      },
    },
  });
  await scenario.execute(parse('xgroup|create s g $ MKSTREAM'));
  const { nodes } = scenario.cluster;
  for (const { running } of nodes) {
    const { router } = running!.grpc!;
    const execute = router.execute.bind(router);
    router.execute = (routed, done) => {
      work.requests++;
      execute(routed, done);
    };
  }

  const request = parse(pop);
  const waiters: Waiter[] = [];
  const received: string[] = [];
  const consume = (node: SimNode, client: number): void =>
    node.running!.process.receive('request', () => {
      const waiter = node.running!.blocking!.start(request, planWait(request)!) as Waiter;
      waiters[client] = waiter;
      void waiter.result.then((reply) => {
        received.push(...(reply instanceof RkvError ? [reply.code] : elementsOf(reply)));
        consume(node, client);
      });
    });
  for (let i = 0; i < waiterCount; i++) consume(nodes[i % nodes.length]!, i);
  await scenario.advance(500);
  expect(waiters.filter(({ isBlocked }) => isBlocked)).toHaveLength(waiterCount);

  if (hasSlowDisks) for (const { id } of nodes) scenario.slowDisk(id);
  Object.assign(work, { requests: 0, entries: 0 });
  const pushes = bursts * burstSize;
  for (let pushed = 0; pushed < pushes;) {
    for (let i = 0; i < burstSize; i++) scenario.send(parse(push(pushed++)));
    await scenario.until('the burst is delivered', () => received.length >= pushed);
    await scenario.advance(50);
  }
  expect(received.sort()).toEqual(Array.from({ length: pushes }, (_, i) => `e${i}`).sort());
  return { requests: work.requests / pushes, entries: work.entries / pushes };
}

it.each(WORKLOADS)(
  'the work per push does not grow with the number of waiters: $pop',
  async (workload) => {
    const few = await deliver(workload, { waiterCount: 20, bursts: 6, burstSize: 15 });
    const many = await deliver(workload, { waiterCount: 500, bursts: 6, burstSize: 15 });
    expect(many.requests).toBeLessThan(1.25 * few.requests);
    expect(many.entries).toBeLessThan(1.25 * few.entries);
  },
  SCENARIO_TIMEOUT_MS,
);

it(
  'pops share reads and log entries when the disks are slow and the waiters keep timing out',
  async () => {
    const workload = { pop: `brpop ${KEYS.join(' ')} 0.4`, push: pushToLists };
    const load = { waiterCount: 300, bursts: 3, burstSize: 200, hasSlowDisks: true };
    const { requests, entries } = await deliver(workload, load);
    // The push and the pop are two of the requests.
    expect(requests).toBeLessThan(5);
    expect(entries).toBeLessThan(1);
  },
  SCENARIO_TIMEOUT_MS,
);

it(
  'the requests per push do not grow with the number of keys',
  async () => {
    const keys = Array.from({ length: 60 }, (_, i) => `q${i}`);
    const push = (i: number): string => `lpush ${keys[(7 * i) % keys.length]} e${i}`;
    const load = { waiterCount: 20, bursts: 2, burstSize: 100 };
    const { requests } = await deliver({ pop: `brpop ${keys.join(' ')} 0`, push }, load);
    expect(requests).toBeLessThan(10);
  },
  SCENARIO_TIMEOUT_MS,
);
