/** The Redis ports of a simulated process: the real connection code on a simulated socket. */
import type { Socket } from 'node:net';
import type { Mode } from '../../../src/redis/connection/client.js';
import { Connection } from '../../../src/redis/connection/connection.js';
import { createContext } from '../../../src/redis/server.js';
import type { RespServerOptions } from '../../../src/redis/types.js';
import { ReplyParser } from '../../redis/support/reply-parser.js';
import type { RespValue } from '../../redis/support/resp-value.js';

/** A simulated node advertises a Redis port only with this value of `listenRedis`. */
export const SIMULATED_REDIS_PORT = '127.0.0.1:5';
/** A simulated node advertises a cluster port only with this value of `listenRedisCluster`. */
export const SIMULATED_CLUSTER_PORT = '127.0.0.1:4';

/**
 * Returns a function that opens a connection, whose replies are passed to `onReply`. Large replies also
 * need `defer`, which schedules the completion of a write.
 */
export function openRedisPort(options: RespServerOptions) {
  const context = createContext(options);
  const connect = (
    onReply: (reply: RespValue) => void,
    defer?: (written: () => void) => void,
    mode: Mode = 'standalone',
    socketOverrides: object = {},
  ): Connection => {
    const parser = new ReplyParser();
    const socket = {
      remoteAddress: 'client',
      remotePort: 1,
      localAddress: 'node',
      localPort: 1,
      writable: true,
      writableLength: 0,
      readableLength: 0,
      cork: () => undefined,
      uncork: () => undefined,
      pause: () => undefined,
      resume: () => undefined,
      setTimeout: () => undefined,
      destroy: () => undefined,
      write(chunk: Buffer, written?: () => void) {
        if (written) defer?.(written);
        // The connection reuses its output buffer.
        parser.push(Buffer.from(chunk));
        for (let reply = parser.next(); reply !== undefined; reply = parser.next()) onReply(reply);
      },
      ...socketOverrides,
    };
    const connection = new Connection(context, socket as unknown as Socket, mode);
    context.clients.add(connection.client);
    return connection;
  };
  return Object.assign(connect, { context });
}

export type RedisPort = ReturnType<typeof openRedisPort>;
