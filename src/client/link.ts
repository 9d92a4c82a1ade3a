/**
 * One bidirectional stream to one node. Requests of a turn leave in one message; when the node
 * reads more slowly than we write, they wait here. A link is used once: when it breaks it says so,
 * hands its requests back, and another is made.
 */
import {
  type ChannelOptions,
  type ClientDuplexStream,
  credentials,
  Client as GrpcClient,
  Metadata,
  type ServiceError,
} from '@grpc/grpc-js';
import type { Clock, Timer } from '../common/clock.js';
import { Gathering } from '../common/gathering.js';
import type { EpochMs } from '../common/ids.js';
import type { Topology } from '../common/status.js';
import { KV_SESSION_PATH } from '../rpc/codec/client-codec/admin.js';
import { encodeClientFrame } from '../rpc/codec/client-codec/request.js';
import {
  type Answer,
  readServerFrame,
  type ServerFrameReader,
} from '../rpc/codec/client-codec/response.js';
import { WireError } from '../rpc/codec/wire-error.js';
import type { Pending } from './pending.js';
import { afterSilence } from './silence.js';

/** What a link tells its owner. */
export interface LinkOwner {
  readonly session: string;
  readonly clock: Clock;
  /** The lowest sequence waited for, as far as it may be told with this time. */
  markAt(time: EpochMs): number;
  /** The cluster's time now, for sequences that surely were not applied yet. */
  clusterTime(): EpochMs;
  onHello(link: Link): void;
  onTopology(link: Link, topology: Topology): void;
  onNow(nowMs: number): void;
  onAnswer(pending: Pending, answer: Answer): void;
  /** Last call: `sent` may have reached the node, `unsent` surely have not. */
  onBroken(link: Link, reason: string, sent: Pending[], unsent: Pending[]): void;
}

const MIB = 1024 * 1024;
const FRAME_BYTES = MIB;
/** A node that stops answering pings is given up after both. */
const KEEPALIVE_MS = 1500;
const KEEPALIVE_ANSWER_MS = 2000;
/** So much earlier than we give up does the node: its reason is better than our "no answer". */
const MARGIN_MS = 50;

/**
 * Of a short time the node gets all; but not after a refusal: the next one would come too late, and
 * a write that was surely not applied would be unknown.
 */
function timeoutFor({ lastRefusal }: Pending, left: number): number {
  const isWhole = lastRefusal === null && left <= 4 * MARGIN_MS;
  return Math.max(1, Math.ceil(isWhole ? left : left - MARGIN_MS));
}

export const CHANNEL_OPTIONS: ChannelOptions = {
  'grpc.max_receive_message_length': 64 * MIB,
  'grpc.max_send_message_length': 64 * MIB,
  'grpc.keepalive_time_ms': KEEPALIVE_MS,
  'grpc.keepalive_timeout_ms': KEEPALIVE_ANSWER_MS,
  'grpc-node.flow_control_window': 4 * MIB,
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_retries': 0,
  'grpc.enable_http_proxy': 0,
  'grpc.service_config_disable_resolution': 1,
};

/** What people say for what sockets say. Shown to them, decided on by nobody. */
export function plainReason(details: string): string {
  if (details.includes('ECONNREFUSED')) return 'connection refused';
  if (/ENOTFOUND|EAI_AGAIN|Name resolution failed/.test(details)) return 'no such host';
  if (/EHOSTUNREACH|ENETUNREACH/.test(details)) return 'no route';
  // a Redis port, or that of the peers
  if (/Protocol error|does not implement/.test(details)) return "not a node's gRPC port";
  return details;
}

const asIs = (bytes: Buffer): Buffer => bytes;

export class Link implements ServerFrameReader {
  readonly address: string;
  ready = false;
  broken = false;
  /** It broke because nothing was heard of the node in the time given for that. */
  silent = false;
  readonly #owner: LinkOwner;
  readonly #channel: GrpcClient;
  readonly #call: ClientDuplexStream<Buffer, Buffer>;
  readonly #connectTimer: Timer;
  readonly #gathering: Gathering;
  #queue: Pending[] = [];
  readonly #inFlight = new Map<number, Pending>();
  #nextId = 1;
  #flushing = false;
  #blocked = false;
  readonly #flush = (): void => this.#onEndOfTurn();

  constructor(address: string, owner: LinkOwner, connectMs: number) {
    this.address = address;
    this.#owner = owner;
    this.#gathering = new Gathering(owner.clock, this.#flush);
    this.#channel = new GrpcClient(address, credentials.createInsecure(), CHANNEL_OPTIONS);
    this.#call = this.#channel.makeBidiStreamRequest(
      KV_SESSION_PATH,
      asIs,
      asIs,
      new Metadata(),
      {},
    );
    this.#call.on('data', (frame: Buffer) => this.#onFrame(frame));
    this.#call.on('drain', () => this.#onDrain());
    this.#call.on('error', (error: ServiceError) => this.#break(plainReason(error.details)));
    this.#call.on('end', () => this.#break('the node ended the stream'));
    this.#connectTimer = afterSilence(owner.clock, connectMs, () => {
      this.silent = true;
      this.#break('no answer to the connection');
    });
  }

  /**
   * Takes the request, once the link is ready; it comes back by `onAnswer` or `onBroken`, unless it
   * is forgotten.
   */
  send(pending: Pending): void {
    pending.link = this;
    this.#queue.push(pending);
    if (!this.#blocked) this.#schedule();
  }

  /** Nobody waits for it any more. */
  forget(pending: Pending): void {
    if (pending.sent) this.#inFlight.delete(pending.id);
    pending.link = null;
  }

  #schedule(): void {
    if (this.#flushing) return;
    this.#flushing = true;
    this.#owner.clock.endOfTurn(this.#flush);
  }

  #onEndOfTurn(): void {
    this.#flushing = false;
    if (this.broken || this.#blocked || this.#queue.length === 0) return;
    const queue = this.#queue;
    if (!this.#gathering.mayLeave(queue.length, this.#inFlight.size)) return;
    let frame: Pending[] = [];
    let bytes = 0;
    let at = 0;
    for (; at < queue.length && !this.#blocked; at++) {
      const pending = queue[at] as Pending;
      if (pending.settled || pending.link !== this) continue;
      if (frame.length > 0 && bytes + pending.bytes > FRAME_BYTES) {
        this.#write(frame);
        frame = [];
        bytes = 0;
      }
      frame.push(pending);
      bytes += pending.bytes;
    }
    if (frame.length > 0) this.#write(frame);
    this.#queue = at < queue.length ? queue.slice(at) : [];
  }

  #write(frame: readonly Pending[]): void {
    const owner = this.#owner;
    const now = owner.clock.monotonic();
    const time = owner.clusterTime();
    const mark = owner.markAt(time);
    for (const pending of frame) {
      pending.id = this.#nextId++;
      pending.timeoutMs = timeoutFor(pending, pending.deadline - now);
      // A refused attempt has left no trace; once a shard may have done it, all copies are alike.
      if (!pending.uncertain) {
        pending.firstAttempt = time;
        // They belong together: a shard takes all below the mark as first tried no later than that.
        pending.mark = mark;
      }
      pending.sent = true;
      pending.attempts++;
      this.#inFlight.set(pending.id, pending);
    }
    if (!this.#call.write(encodeClientFrame(owner.session, frame))) this.#blocked = true;
  }

  #onDrain(): void {
    this.#blocked = false;
    if (this.#queue.length > 0) this.#schedule();
  }

  #onFrame(frame: Buffer): void {
    try {
      readServerFrame(frame, this);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#break(`the node sent what is no frame: ${error.message}`);
    }
    // Who was held back beside those that are answered now may go.
    if (this.#queue.length > 0) this.#schedule();
  }

  onAnswer(id: number, answer: Answer): void {
    const pending = this.#inFlight.get(id);
    if (pending === undefined) return;
    this.#inFlight.delete(id);
    pending.sent = false;
    this.#owner.onAnswer(pending, answer);
  }

  onTopology(topology: Topology): void {
    this.#owner.onTopology(this, topology);
    if (this.ready || this.broken) return;
    this.ready = true;
    this.#connectTimer.cancel();
    this.#owner.onHello(this);
  }

  onNow(nowMs: number): void {
    this.#owner.onNow(nowMs);
  }

  /** Breaks it from this side. */
  close(reason: string): void {
    this.#break(reason);
  }

  #break(reason: string): void {
    if (this.broken) return;
    this.broken = true;
    this.ready = false;
    this.#connectTimer.cancel();
    this.#gathering.stop();
    this.#call.cancel();
    this.#channel.close();
    const sent = [...this.#inFlight.values()];
    const unsent = this.#queue.filter((one) => !one.settled && one.link === this);
    this.#inFlight.clear();
    this.#queue = [];
    this.#owner.onBroken(this, reason, sent, unsent);
  }
}
