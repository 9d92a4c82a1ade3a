/** Tells a gRPC client why its connection is refused, without handing the connection to a server. */
import { createServer, type ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { status } from '@grpc/grpc-js';

/** The input that is parsed as HTTP/2. The rest is discarded. */
const PARSED_BYTES = 4096;

/** Fails the connection's first calls with `UNAVAILABLE`. The caller must close the socket after a timeout. */
export function sendGrpcRejection(socket: Socket, message: string): void {
  const headers = {
    'content-type': 'application/grpc',
    'grpc-status': status.UNAVAILABLE,
    'grpc-message': message,
  };
  // Given the socket itself, Node.js would read and parse any amount of input natively.
  const limited = new Duplex({
    read: () => undefined,
    write: (chunk, _, done) => void socket.write(chunk, () => done()),
  });
  let remainingBytes = PARSED_BYTES;
  socket.on('data', (chunk: Buffer) => {
    if (remainingBytes > 0) limited.push(chunk.subarray(0, remainingBytes));
    remainingBytes -= chunk.length;
  });
  socket.resume().once('close', () => limited.destroy());
  limited.once('close', () => socket.destroy());
  createServer({ settings: { maxConcurrentStreams: 8 }, maxSessionMemory: 1 })
    .on('stream', (stream: ServerHttp2Stream) => {
      stream.on('error', () => undefined);
      if (!stream.destroyed && !stream.closed) stream.respond(headers, { endStream: true });
    })
    .emit('connection', limited);
}
