/**
 * Adds byte-based back-pressure to a gRPC stream, which would otherwise buffer without limit. Stop
 * writing while `writable` is false and resume on `drain`.
 */
import type { ServerWritableStream } from '@grpc/grpc-js';

export type OutCall = Pick<
  ServerWritableStream<Buffer, Buffer>,
  'write' | 'end' | 'on' | 'removeAllListeners'
>;

export interface Outlet {
  readonly open: boolean;
  write(bytes: Buffer): void;
  /** Ends the stream without emitting `onDisconnect`. */
  end(): void;
}

/** Matches the object-mode high-water mark of grpc-js streams. */
const MAX_PENDING_WRITES = 16;

export function createOutlet(
  call: OutCall,
  writeAheadBytes: number,
  on: { readonly drain: () => void; readonly broken: (why: string) => void },
): Outlet {
  const pending: number[] = [];
  let pendingBytes = 0;
  let held = false;
  let ended = false;
  const isOpen = (): boolean =>
    !ended && pendingBytes < writeAheadBytes && pending.length < MAX_PENDING_WRITES;
  const written = (): void => {
    pendingBytes -= pending.shift() ?? 0;
    if (held && isOpen()) {
      held = false;
      on.drain();
    }
  };
  const broken = (why: string) => (): void => {
    if (ended) return;
    ended = true;
    on.broken(why);
  };
  call.on('cancelled', broken('the peer canceled the stream'));
  call.on('error', broken('the stream failed'));
  call.on('close', broken('the stream closed'));
  return {
    get open() {
      const open = isOpen();
      if (!open) held = true;
      return open;
    },
    write(bytes) {
      if (ended) return;
      pending.push(bytes.length);
      pendingBytes += bytes.length;
      call.write(bytes, written);
    },
    end() {
      if (ended) return;
      ended = true;
      call.end();
    },
  };
}
