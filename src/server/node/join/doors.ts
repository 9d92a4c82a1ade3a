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

/** Rejects with PORT_TAKEN, or USAGE for an address that is not of this machine. */
export async function mustHavePorts(options: Options): Promise<void> {
  const doors = [
    ['peers', options.listenPeer],
    ['gRPC', options.listenGrpc],
    ['Redis', options.listenRedis],
    ['Redis cluster', options.listenRedisCluster],
  ] as const;
  const held: Server[] = [];
  try {
    // All at once: two doors may have been given one port.
    for (const [door, address] of doors) {
      if (address !== OFF) held.push(await hold(address, door));
    }
  } finally {
    await Promise.all(held.map((server) => new Promise((resolve) => server.close(resolve))));
  }
}

function hold(address: string, door: string): Promise<Server> {
  const server = createServer((socket) => socket.destroy());
  return new Promise((resolve, reject) => {
    server.once('error', (error) => reject(listenError(address, door, error)));
    server.listen(splitAddress(address), () => resolve(server));
  });
}
