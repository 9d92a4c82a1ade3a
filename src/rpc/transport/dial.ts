/**
 * One connection attempt to a peer, with the three streams this node receives on. Each stream sends
 * a hello and must get a welcome from the same peer process. Streams stay paused until both
 * directions are connected, so no message is delivered before `onPeerUp`.
 */
import type { Client, ClientReadableStream } from '@grpc/grpc-js';
import type { Clock, Timer } from '../../common/clock.js';
import { type CallFrame, decodeCalls } from '../codec/call-codec.js';
import {
  type AppendFrame,
  type ControlFrame,
  decodeAppends,
  decodeControl,
  encodeHello,
  type HelloFrame,
  type Received,
  type WelcomeFrame,
} from '../codec/peer-codec.js';
import { WireError } from '../codec/wire-error.js';
import { createPeerClient, openStream, STREAM_NAMES, type StreamName } from './channel.js';
import type { TransportLimits } from './limits.js';
import { type Assembler, createAssembler } from './pieces.js';
import type { PeerProcess } from './transport.js';

export interface DialEvents {
  /** Validates the peer's identity. Returns a refusal reason, or null to accept. */
  welcomed(hello: HelloFrame): string | null;
  /**
   * The peer refused the handshake, possibly including its own identity. `onDisconnect` follows.
   */
  turnedAway(reason: string, refuser: HelloFrame | null): void;
  /** All three streams completed the handshake with the same process. */
  ready(): void;
  /** The final event, emitted once. `refused` is set if either side refused the handshake. */
  broken(why: string, refused: boolean): void;
  control(frame: ControlFrame): void;
  append(frame: AppendFrame): void;
  call(frame: CallFrame): void;
}

export interface DialOptions {
  readonly address: string;
  readonly hello: HelloFrame;
  readonly limits: TransportLimits;
  readonly clock: Clock;
}

/** Decodes one stream and reassembles fragmented envelopes. */
class StreamReader<Frame> {
  private readonly decode: (bytes: Uint8Array) => Received<Frame>;
  private readonly assembler: Assembler;
  welcomed = false;

  constructor(decode: (bytes: Uint8Array) => Received<Frame>, maxEnvelopeBytes: number) {
    this.decode = decode;
    this.assembler = createAssembler(maxEnvelopeBytes);
  }

  /** Returns a welcome, an envelope, or null if more fragments are needed. Throws `WireError`. */
  read(bytes: Uint8Array): WelcomeFrame | { readonly kind: 'frame'; readonly frame: Frame } | null {
    const got = this.decode(bytes);
    if (got.kind === 'welcome') {
      if (this.welcomed) throw new WireError('duplicate welcome');
      this.welcomed = true;
      return got.welcome;
    }
    if (!this.welcomed) throw new WireError('message received before the welcome');
    if (got.kind === 'frame') {
      if (this.assembler.busy)
        throw new WireError('envelope received between fragments of another');
      return got;
    }
    const whole = this.assembler.add(got.piece.piece, got.piece.last);
    if (whole === null) return null;
    const inner = this.decode(whole);
    if (inner.kind !== 'frame') throw new WireError('reassembled fragments are not an envelope');
    return inner;
  }
}

export class Dial {
  readonly address: string;
  private readonly limits: TransportLimits;
  private readonly on: DialEvents;
  private readonly client: Client;
  private readonly streams: ClientReadableStream<Buffer>[] = [];
  private readonly timer: Timer;
  private welcomes = 0;
  private process: PeerProcess | null = null;
  private started = false;
  private closed = false;

  constructor({ address, hello, limits, clock }: DialOptions, on: DialEvents) {
    this.address = address;
    this.limits = limits;
    this.on = on;
    this.client = createPeerClient(address, limits);
    this.timer = clock.after(limits.handshakeTimeoutMs, () => this.break('handshake timed out'));
    const bytes = encodeHello(hello);
    this.open('control', bytes, decodeControl, (frame) => on.control(frame));
    this.open('append', bytes, decodeAppends, (frame) => on.append(frame));
    this.open('call', bytes, decodeCalls, (frame) => on.call(frame));
  }

  /** The peer process, or null until all streams have completed the handshake. */
  get answered(): PeerProcess | null {
    return this.welcomes === STREAM_NAMES.length ? this.process : null;
  }

  /** Whether at least one stream has completed the handshake. */
  get isWelcome(): boolean {
    return this.welcomes > 0;
  }

  /** Starts delivering messages. */
  start(): void {
    if (this.started) return;
    this.started = true;
    for (const stream of this.streams) stream.resume();
  }

  /** Closes the connection without emitting an event. */
  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.timer.cancel();
    for (const stream of this.streams) stream.cancel();
    this.client.close();
  }

  private break(why: string, refused = false): void {
    if (this.closed) return;
    this.close();
    this.on.broken(why, refused);
  }

  private open<Frame>(
    name: StreamName,
    hello: Buffer,
    decode: (bytes: Uint8Array) => Received<Frame>,
    deliver: (frame: Frame) => void,
  ): void {
    const stream = openStream(this.client, name, hello);
    const reader = new StreamReader(decode, this.limits.maxEnvelopeBytes);
    stream.on('data', (bytes: Buffer) => {
      if (this.closed) return;
      let got: ReturnType<typeof reader.read>;
      try {
        got = reader.read(bytes);
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        return this.break(`${name} stream: ${error.message}`);
      }
      if (got === null) return;
      if (got.kind === 'frame') deliver(got.frame);
      else this.welcome(stream, got);
    });
    stream.on('error', (error) => this.break(error.message));
    stream.on('end', () => this.break('the peer ended the stream'));
    // A paused stream never emits 'end'.
    stream.on('status', () => {
      if (reader.welcomed && !this.started) this.break('the peer ended the stream');
    });
    this.streams.push(stream);
  }

  private welcome(stream: ClientReadableStream<Buffer>, welcome: WelcomeFrame): void {
    if (welcome.kind === 'refused') {
      if (!this.closed) this.on.turnedAway(welcome.reason, welcome.refuser ?? null);
      this.break(welcome.reason, true);
      return;
    }
    const { hello } = welcome;
    const other = this.process !== null && this.process.bootId !== hello.bootId;
    const no = other ? null : this.on.welcomed(hello);
    if (other) this.break('the peer restarted');
    else if (no !== null) this.break(no, true);
    if (this.closed) return;
    this.process = hello;
    this.welcomes += 1;
    if (!this.started) stream.pause();
    if (this.answered === null) return;
    this.timer.cancel();
    this.on.ready();
  }
}
