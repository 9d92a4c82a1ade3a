/** Simulates pre-join RPCs from a node that is not yet a cluster member. */

import type { PreJoinTransport } from '../../../src/cluster/membership/join-client.js';
import { RkvError } from '../../../src/common/errors.js';
import { type NodeId, nodeId } from '../../../src/common/ids.js';
import type { Process } from '../world/process.js';
import type { Network } from './network.js';

const copy = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

export function strangers(network: Network, process: Process, self: NodeId): PreJoinTransport {
  return {
    resolve: async (address) => [address],
    call: (address, question, timeoutMs) =>
      new Promise((resolve, reject) => {
        const node = nodeId(Number(/^sim-(\d+):1$/.exec(address)?.[1]));
        const fail = (): void => reject(new RkvError('UNREACHABLE', `${address}: no response`));
        process.later(timeoutMs, 'pre-join timeout', fail);
        const door = network.find(node);
        if (door === undefined || !network.passes(self, node)) return;
        door.process.later(network.latency(self, node), 'pre-join request', () => {
          const answer = door.options.onPreJoin?.(copy(question)) ?? null;
          answer?.then((given) => {
            if (!network.passes(node, self)) return;
            process.later(network.latency(node, self), 'pre-join response', () =>
              resolve(copy(given)),
            );
          }, fail);
        });
      }),
  };
}
