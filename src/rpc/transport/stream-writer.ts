/**
 * Adds byte-based back-pressure to a gRPC stream, which would otherwise buffer without limit. Stop
 * writing while `writable` is false and resume on `drain`.
 */
import type { ServerWritableStream } from '@grpc/grpc-js';

export type WritableCall = Pick<
  ServerWritableStream<Buffer, Buffer>,
  'write' | 'end' | 'on' | 'removeAllListeners'
>;

export interface StreamWriter {
  readonly writable: boolean;
  write(bytes: Buffer): void;
  /** Ends the stream without emitting `onDisconnect`. */
  end(): void;
}

/** Matches the object-mode high-water mark of grpc-js streams. */
const MAX_PENDING_WRITES = 16;

export function createStreamWriter(
  call: WritableCall,
  writeBufferBytes: number,
  events: { readonly drain: () => void; readonly onDisconnect: (reason: string) => void },
): StreamWriter {
  const pending: number[] = [];
  let pendingBytes = 0;
  let needsDrain = false;
  let ended = false;
  const isWritable = (): boolean =>
    !ended && pendingBytes < writeBufferBytes && pending.length < MAX_PENDING_WRITES;
  const onWritten = (): void => {
    pendingBytes -= pending.shift() ?? 0;
    if (needsDrain && isWritable()) {
      needsDrain = false;
      events.drain();
    }
  };
  const onDisconnect = (reason: string) => (): void => {
    if (ended) return;
    ended = true;
    events.onDisconnect(reason);
  };
  call.on('cancelled', onDisconnect('the peer canceled the stream'));
  call.on('error', onDisconnect('the stream failed'));
  call.on('close', onDisconnect('the stream closed'));
  return {
    get writable() {
      const writable = isWritable();
      if (!writable) needsDrain = true;
      return writable;
    },
    write(bytes) {
      if (ended) return;
      pending.push(bytes.length);
      pendingBytes += bytes.length;
      call.write(bytes, onWritten);
    },
    end() {
      if (ended) return;
      ended = true;
      call.end();
    },
  };
}
