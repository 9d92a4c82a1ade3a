/** The real queues and services of several nodes, with commands that do no work. */

import { Messenger } from '../../../../src/cluster/peers/messenger.js';
import { LongCommandService } from '../../../../src/cluster/txn/long/long-command-service.js';
import { LongCommands } from '../../../../src/cluster/txn/long/long-commands.js';
import type { CommandWorker } from '../../../../src/cluster/txn/long/protocol.js';
import { defaultOptions, type Options } from '../../../../src/config/options.js';
import { commandRequest, type Request } from '../../../../src/kv/request.js';
import { MemoryBudget } from '../../../../src/memory/budget.js';
import { nodeId } from '../../../../src/shard/ids.js';
import { command } from '../../../kv/support/memory-keyspace.js';
import { silentErrors } from '../../../support/error-reporter.js';
import { manualClock } from '../../../support/manual-clock.js';

export const request = (...tokens: Parameters<typeof command>) =>
  commandRequest(command(...tokens));
export const script = (source = 'while true do end') => request('eval', source, 1, 'k');
export const COPY = request('copy', 'from', 'to');

/** Lets admitted commands start, and stopped ones end. */
export const settle = () => new Promise(setImmediate);

export function fakeLongCommands(options: Partial<Options> = {}, sharedBytes?: number) {
  const clock = manualClock();
  /** Nodes that send no heartbeats, and nodes that do but drop calls. */
  const down = new Set<number>();
  const silent = new Set<number>();
  const workers: { isUsable: boolean; terminate(): void }[] = [];
  const startWorker = () => {
    const worker = {
      isUsable: true,
      usedBytes: 30 * 1024 ** 2,
      async terminate() {
        worker.isUsable = false;
      },
    };
    workers.push(worker);
    return worker as CommandWorker;
  };
  const ids = [1, 2, 3];
  const messengers = ids.map(
    (id): Messenger =>
      new Messenger(
        nodeId(id),
        {
          call: (to, method, body) =>
            new Promise((resolve, reject) => {
              if (silent.has(to)) reject(new Error('timed out'));
              else messengers[to - 1]!.serve(method, body, resolve);
            }),
        },
        silentErrors(),
      ),
  );
  const nodes = messengers.map((messenger) => {
    const queue = new LongCommands(
      clock,
      defaultOptions(options),
      startWorker,
      new MemoryBudget(sharedBytes),
      async () => null,
    );
    const cluster = {
      node: messenger.node,
      clock,
      meta: { metadata: { nodes: ids.map((id) => ({ id })) } },
      raftStore: { heartbeats: { isAlive: (id: number) => !down.has(id) } },
    };
    return { queue, service: new LongCommandService(cluster as never, messenger, queue) };
  });
  return {
    clock,
    down,
    silent,
    /** Every worker that has been started. */
    workers,
    queue: nodes[0]!.queue,
    /** Node 1's view of the cluster. */
    service: nodes[0]!.service,
    /** Submits a command that runs until it is stopped or finished. */
    start(work: Request, { user = '', node = 1 } = {}) {
      const { queue } = nodes[node - 1]!;
      const running = queue.create(work, user);
      let finish = (): void => undefined;
      const run = () =>
        new Promise<'ran'>((resolve) => {
          finish = () => resolve('ran');
          running.onStop = finish;
        });
      const runInWorker = async (worker: CommandWorker | null) => {
        const result = worker && (await run());
        queue.release(running, false);
        return result;
      };
      /** Null if it never ran, or the error of `acquire`. */
      const result = queue.acquire(running).then(runInWorker, (error: unknown) => {
        queue.release(running, true);
        return error;
      });
      return Object.assign(running, { result, finish: () => finish() });
    },
  };
}
