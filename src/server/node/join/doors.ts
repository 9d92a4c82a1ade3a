/**
 * The ports of a node that wants to join, tried before it asks: else the cluster has a member that
 * never comes up and must be removed by hand. They are free again until the doors open; who takes
 * one in between is met there, and the next start goes on with the same id. A node that comes back
 * looks at them, too (port-wait.ts).
 */

import { createServer, type Server } from 'node:net';
import { splitAddress } from '../../../common/address.js';
import { listenError } from '../../../common/errors.js';
import { OFF } from '../../../config/option-spec.js';
import type { Options } from '../../../config/options.js';

/**
 * Checks that all listen addresses can be bound, and releases them again.
 *
 * A node does this before joining; otherwise the cluster would gain a member that never starts. If
 * a port is taken after the check, startup fails and the next start reuses the assigned ID.
 *
 * @throws {RkvError} `PORT_TAKEN`, or `USAGE` for an address that is not local.
 */
export async function checkPortsAvailable(options: Options): Promise<void> {
  const listeners = [
    ['peers', options.listenPeer],
    ['gRPC', options.listenGrpc],
    ['Redis', options.listenRedis],
    ['Redis cluster', options.listenRedisCluster],
  ] as const;
  const servers: Server[] = [];
  try {
    // Hold all ports at once, to detect two listeners configured with the same one.
    for (const [name, address] of listeners) {
      if (address !== OFF) servers.push(await listen(address, name));
    }
  } finally {
    await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  }
}

function listen(address: string, name: string): Promise<Server> {
  const server = createServer((socket) => socket.destroy());
  return new Promise((resolve, reject) => {
    server.once('error', (error) => reject(listenError(address, name, error)));
    server.listen(splitAddress(address), () => resolve(server));
  });
}
