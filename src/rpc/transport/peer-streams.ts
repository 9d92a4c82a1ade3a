/**
 * The two halves of a peer connection, with three streams each. This node receives on the streams of
 * its own `DialAttempt`, and sends on the `SendStreams` that the peer dialed.
 */
import type { Client, ClientReadableStream, ServerWritableStream } from '@grpc/grpc-js';
import { findTlsError } from '../../api/tls.js';
import type { Timer } from '../../common/clock.js';
import {
  type AppendFrame,
  type CallFrame,
  type ControlFrame,
  decodeAppends,
  decodeCalls,
  decodeControl,
  encodeAppends,
  encodeCalls,
  encodeControl,
  encodeHello,
  encodeWelcome,
  type HelloFrame,
  type Received,
  type WelcomeFrame,
} from '../codec/peer-codec.js';
import { WireError } from '../codec/wire.js';
import {
  createDataClient,
  createPeerClient,
  openStream,
  STREAM_NAMES,
  type StreamName,
} from './channel.js';
import type { GrpcTransportOptions, TransportLimits } from './options.js';
import { findPeerAuthError } from './peer-auth.js';
import type { PeerQueues } from './peer-queues.js';
import type { PeerProcess } from './transport.js';

interface DialEvents {
  /** Validates the peer's identity. Returns a refusal reason, or null to accept. */
  onWelcome(hello: HelloFrame, attempt: DialAttempt): string | null;
  /**
   * The peer refused the handshake, possibly including its own identity. `onDisconnect` follows.
   */
  onRefusedByPeer(reason: string, refuser: HelloFrame | null): void;
  /** All three streams completed the handshake with the same process. */
  onReady(): void;
  /** The data connection has stopped making progress. `onDisconnect` follows. */
  onStall(): void;
  /** The final event, emitted once. `refused` is set if either side refused the handshake. */
  onDisconnect(attempt: DialAttempt, reason: string, refused: boolean): void;
}

/**
 * One connection attempt to a peer, with the three streams this node receives on. Each stream sends
 * a hello and must get a welcome from the same peer process. Streams stay paused until both
 * directions are connected, so no message is delivered before `onPeerUp`.
 *
 * The control stream has a TCP connection of its own, so that heartbeats and votes never wait in a
 * socket buffer behind appends and calls.
 */
export class DialAttempt {
  readonly address: string;
  readonly #events: DialEvents;
  readonly #controlClient: Client;
  readonly #dataClient: Client;
  readonly #streams: ClientReadableStream<Buffer>[] = [];
  readonly #timer: Timer;
  #welcomedStreams = 0;
  #process: PeerProcess | null = null;
  #started = false;
  #closed = false;

  constructor(
    address: string,
    hello: HelloFrame,
    options: GrpcTransportOptions,
    queues: PeerQueues,
    events: DialEvents,
  ) {
    const { limits, clock, tls } = options;
    this.address = address;
    this.#events = events;
    this.#controlClient = createPeerClient(address, limits, tls);
    this.#dataClient = createDataClient(address, options, () => {
      if (!this.#closed) events.onStall();
      this.#fail('the data connection has stalled');
    });
    this.#timer = clock.after(limits.handshakeTimeoutMs, () => this.#fail('handshake timed out'));
    const bytes = encodeHello(hello);
    this.#open('control', bytes, decodeControl, (frame) => queues.onControl(frame));
    this.#open('append', bytes, decodeAppends, (frame) => queues.onAppend(frame));
    this.#open('call', bytes, decodeCalls, (frame) => queues.onCall(frame));
  }

  /** The peer process, or null until all streams have completed the handshake. */
  get peerProcess(): PeerProcess | null {
    return this.#welcomedStreams === STREAM_NAMES.length ? this.#process : null;
  }

  /** Whether at least one stream has completed the handshake. */
  get hasResponded(): boolean {
    return this.#welcomedStreams > 0;
  }

  /** Starts delivering messages. */
  start(): void {
    if (this.#started) return;
    this.#started = true;
    for (const stream of this.#streams) stream.resume();
  }

  /** Closes the connection without emitting an event. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#timer.cancel();
    for (const stream of this.#streams) stream.cancel();
    this.#controlClient.close();
    this.#dataClient.close();
  }

  #fail(reason: string, refused = false): void {
    if (this.#closed) return;
    this.close();
    this.#events.onDisconnect(this, reason, refused);
  }

  #open<Frame>(
    name: StreamName,
    hello: Buffer,
    decode: (bytes: Uint8Array) => Received<Frame>,
    deliver: (frame: Frame) => void,
  ): void {
    const client = name === 'control' ? this.#controlClient : this.#dataClient;
    const stream = openStream(client, name, hello);
    let isWelcomed = false;
    stream.on('data', (bytes: Buffer) => {
      if (this.#closed) return;
      let received: Received<Frame>;
      try {
        received = decode(bytes);
        const isWelcome = received.kind === 'welcome';
        if (isWelcome && isWelcomed) throw new WireError('duplicate welcome');
        if (!isWelcome && !isWelcomed) throw new WireError('message received before the welcome');
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        return this.#fail(`${name} stream: ${error.message}`);
      }
      isWelcomed = true;
      if (received.kind === 'frame') deliver(received.frame);
      else this.#handleWelcome(stream, received.welcome);
    });
    stream.on('error', ({ message }) => {
      const refusal = findTlsError(message) ?? findPeerAuthError(message);
      this.#fail(refusal ?? message, refusal !== null);
    });
    stream.on('end', () => this.#fail('the peer ended the stream'));
    // A paused stream never emits 'end'.
    stream.on('status', () => {
      if (isWelcomed && !this.#started) this.#fail('the peer ended the stream');
    });
    this.#streams.push(stream);
  }

  #handleWelcome(stream: ClientReadableStream<Buffer>, welcome: WelcomeFrame): void {
    if (welcome.kind === 'refused') {
      this.#events.onRefusedByPeer(welcome.reason, welcome.refuser ?? null);
      this.#fail(welcome.reason, true);
      return;
    }
    const { hello } = welcome;
    const restarted = this.#process !== null && this.#process.bootId !== hello.bootId;
    const refusal = restarted ? null : this.#events.onWelcome(hello, this);
    if (restarted) this.#fail('the peer restarted');
    else if (refusal !== null) this.#fail(refusal, true);
    if (this.#closed) return;
    this.#process = hello;
    this.#welcomedStreams += 1;
    if (!this.#started) stream.pause();
    if (this.peerProcess === null) return;
    this.#timer.cancel();
    this.#events.onReady();
  }
}

export type WritableCall = Pick<ServerWritableStream<Buffer, Buffer>, 'write' | 'end' | 'on'>;

interface SendStreamsEvents {
  /** The stream is writable again. */
  drain(name: StreamName): void;
  /** Not emitted after `end`. */
  onDisconnect(reason: string): void;
}

/** A gRPC stream would buffer without limit, so its unfinished writes are counted. */
interface Stream {
  readonly call: WritableCall;
  pendingWrites: number;
  pendingBytes: number;
  needsDrain: boolean;
}

/** Matches the object-mode high-water mark of grpc-js streams. */
const MAX_PENDING_WRITES = 16;

/** The three streams opened by one dial attempt of the peer. */
export class SendStreams {
  /** The peer's dial attempt number, unique within `bootId`. */
  readonly dialAttempt: number;
  readonly bootId: string;
  readonly #limits: TransportLimits;
  readonly #events: SendStreamsEvents;
  readonly #streams = new Map<StreamName, Stream>();

  constructor(hello: HelloFrame, limits: TransportLimits, events: SendStreamsEvents) {
    this.dialAttempt = hello.dialAttempt;
    this.bootId = hello.bootId;
    this.#limits = limits;
    this.#events = events;
  }

  get complete(): boolean {
    return this.#streams.size === STREAM_NAMES.length;
  }

  has(name: StreamName): boolean {
    return this.#streams.has(name);
  }

  add(name: StreamName, call: WritableCall, localHello: HelloFrame): void {
    const onDisconnect = (reason: string) => (): void => {
      if (this.#streams.delete(name)) this.#events.onDisconnect(reason);
    };
    call.on('cancelled', onDisconnect('the peer canceled the stream'));
    call.on('error', onDisconnect('the stream failed'));
    call.on('close', onDisconnect('the stream closed'));
    this.#streams.set(name, { call, pendingWrites: 0, pendingBytes: 0, needsDrain: false });
    this.#write(name, encodeWelcome({ kind: 'accepted', hello: localHello }));
  }

  /** After this returns false, `drain` fires when the stream is writable again. */
  isWritable(name: StreamName): boolean {
    const stream = this.#streams.get(name);
    if (stream === undefined) return false;
    stream.needsDrain =
      stream.pendingBytes >= this.#limits.writeBufferBytes ||
      stream.pendingWrites >= MAX_PENDING_WRITES;
    return !stream.needsDrain;
  }

  control(frame: ControlFrame): void {
    this.#write('control', encodeControl(frame));
  }

  appends(frame: AppendFrame): void {
    this.#write('append', encodeAppends(frame));
  }

  calls(frame: CallFrame): void {
    this.#write('call', encodeCalls(frame));
  }

  end(): void {
    const streams = [...this.#streams.values()];
    this.#streams.clear();
    for (const { call } of streams) call.end();
  }

  #write(name: StreamName, bytes: Buffer): void {
    const stream = this.#streams.get(name);
    if (stream === undefined) return;
    const { length } = bytes;
    stream.pendingWrites++;
    stream.pendingBytes += length;
    stream.call.write(bytes, () => {
      stream.pendingWrites--;
      stream.pendingBytes -= length;
      if (stream.needsDrain && this.isWritable(name)) this.#events.drain(name);
    });
  }
}
