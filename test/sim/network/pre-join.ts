/** Simulates pre-join RPCs from a node that is not yet a cluster member. */

import { RkvError } from '../../../src/common/errors.js';
import type { PreJoinTransport } from '../../../src/node/environment.js';
import { type NodeId, nodeId } from '../../../src/shard/ids.js';
import type { Process } from '../world/process.js';
import type { Network } from './network.js';

const copy = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

export function createPreJoinClient(
  network: Network,
  process: Process,
  self: NodeId,
): PreJoinTransport {
  return {
    resolve: async (address) => [address],
    call: (address, request, timeoutMs) =>
      new Promise((resolve, reject) => {
        const node = nodeId(Number(/^sim-(\d+):1$/.exec(address)?.[1]));
        const fail = (): void => reject(new RkvError('UNREACHABLE', `${address}: no response`));
        process.schedule(timeoutMs, 'pre-join timeout', fail);
        const target = network.find(node);
        if (target === undefined || !network.isReachable(self, node)) return;
        target.process.schedule(network.latency(self, node), 'pre-join request', () => {
          const response = target.options.onPreJoin?.(copy(request)) ?? null;
          response?.then((body) => {
            if (!network.isReachable(node, self)) return;
            process.schedule(network.latency(node, self), 'pre-join response', () =>
              resolve(copy(body)),
            );
          }, fail);
        });
      }),
  };
}
