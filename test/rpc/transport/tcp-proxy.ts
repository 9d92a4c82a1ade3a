/** A TCP proxy that tests can stall, throttle or disconnect. */
import net from 'node:net';
import { Transform } from 'node:stream';

export interface TcpProxy {
  readonly address: string;
  /** Stops forwarding without closing any connection. */
  stall(): void;
  resume(): void;
  /** Closes all current connections. New ones still work. */
  cut(): void;
  close(): Promise<void>;
}

/** Holds back a chunk from the target, and all later ones of its connection, until it settles. */
export type ChunkGate = (chunk: Buffer) => Promise<unknown> | undefined;

const gated = (gate: ChunkGate) =>
  new Transform({
    async transform(chunk, _encoding, done) {
      await gate(chunk);
      done(null, chunk);
    },
  });

export async function openTcpProxy(target: () => string, gate?: ChunkGate): Promise<TcpProxy> {
  const sockets = new Set<net.Socket>();
  let stalled = false;
  const server = net.createServer((client) => {
    const upstream = net.connect(Number(target().split(':')[1]), '127.0.0.1');
    for (const [from, to] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      sockets.add(from);
      (gate && from === upstream ? from.pipe(gated(gate)) : from).pipe(to);
      if (stalled) from.pause();
      from.on('error', () => to.destroy());
      from.on('close', () => {
        sockets.delete(from);
        to.destroy();
      });
    }
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port: proxyPort } = server.address() as net.AddressInfo;
  return {
    address: `127.0.0.1:${proxyPort}`,
    stall() {
      stalled = true;
      for (const socket of sockets) socket.pause();
    },
    resume() {
      stalled = false;
      for (const socket of sockets) socket.resume();
    },
    cut() {
      for (const socket of sockets) socket.destroy();
    },
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        for (const socket of sockets) socket.destroy();
      }),
  };
}
