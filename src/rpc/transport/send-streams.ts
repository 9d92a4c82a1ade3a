/**
 * The three streams opened by one dial attempt of a peer. This node sends to the peer on them,
 * fragmenting large envelopes.
 */

import type { ServerWritableStream } from '@grpc/grpc-js';
import {
  type AppendFrame,
  type CallFrame,
  type ControlFrame,
  encodeAppendFragment,
  encodeAppends,
  encodeCallFragment,
  encodeCalls,
  encodeControl,
  encodeWelcome,
  type FragmentFrame,
  type HelloFrame,
} from '../codec/peer-codec.js';
import { STREAM_NAMES, type StreamName } from './channel.js';
import { splitIntoFragments } from './fragments.js';
import type { TransportLimits } from './options.js';

export interface SendStreamsEvents {
  /** The stream is writable again. */
  drain(name: StreamName): void;
  onDisconnect(reason: string): void;
}

export class SendStreams {
  /** The peer's dial attempt number, unique within `bootId`. */
  readonly dialAttempt: number;
  readonly bootId: string;
  readonly #limits: TransportLimits;
  readonly #events: SendStreamsEvents;
  readonly #writers = new Map<StreamName, StreamWriter>();

  constructor(hello: HelloFrame, limits: TransportLimits, events: SendStreamsEvents) {
    this.dialAttempt = hello.dialAttempt;
    this.bootId = hello.bootId;
    this.#limits = limits;
    this.#events = events;
  }

  get complete(): boolean {
    return this.#writers.size === STREAM_NAMES.length;
  }

  has(name: StreamName): boolean {
    return this.#writers.has(name);
  }

  add(name: StreamName, call: WritableCall, localHello: HelloFrame): void {
    const writer = createStreamWriter(call, this.#limits.writeBufferBytes, {
      drain: () => this.#events.drain(name),
      onDisconnect: (reason) => this.#events.onDisconnect(reason),
    });
    this.#writers.set(name, writer);
    writer.write(encodeWelcome({ kind: 'accepted', hello: localHello }));
  }

  /** After this returns false, `drain` fires when the stream is writable again. */
  isWritable(name: StreamName): boolean {
    return this.#writers.get(name)?.writable ?? false;
  }

  control(frame: ControlFrame): void {
    this.#writers.get('control')?.write(encodeControl(frame));
  }

  appends(frame: AppendFrame): void {
    this.#write('append', encodeAppends(frame), encodeAppendFragment);
  }

  calls(frame: CallFrame): void {
    this.#write('call', encodeCalls(frame), encodeCallFragment);
  }

  end(): void {
    for (const writer of this.#writers.values()) writer.end();
  }

  #write(name: StreamName, bytes: Buffer, encode: (fragment: FragmentFrame) => Buffer): void {
    const writer = this.#writers.get(name);
    if (writer === undefined) return;
    if (bytes.length <= this.#limits.maxMessageBytes) {
      writer.write(bytes);
      return;
    }
    const fragments = splitIntoFragments(bytes, this.#limits.fragmentBytes);
    for (const [i, fragment] of fragments.entries()) {
      writer.write(encode({ fragment, last: i === fragments.length - 1 }));
    }
  }
}

export type WritableCall = Pick<
  ServerWritableStream<Buffer, Buffer>,
  'write' | 'end' | 'on' | 'removeAllListeners'
>;

interface StreamWriter {
  readonly writable: boolean;
  write(bytes: Buffer): void;
  /** Ends the stream without emitting `onDisconnect`. */
  end(): void;
}

/** Matches the object-mode high-water mark of grpc-js streams. */
const MAX_PENDING_WRITES = 16;

/**
 * Adds byte-based back-pressure to a gRPC stream, which would otherwise buffer without limit. Stop
 * writing while `writable` is false and resume on `drain`.
 */
function createStreamWriter(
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
