/**
 * Codecs for proto/peer.proto: the handshake, the envelopes and the snapshot stream. Decoders treat
 * input as untrusted: they return validated values or throw `WireError`.
 */

import { asBuffer } from '../../common/bytes.js';
import { groupId, logIndex, type NodeId, nodeId, replicaId, term } from '../../shard/ids.js';
import type {
  NodeHeartbeat,
  PeerHello,
  PeerMessage,
  SnapshotHeader,
  SnapshotSummary,
} from '../transport/transport.js';
import { rkv } from './generated/peer.js';
import { messageFrom, messageProperties } from './raft-codec.js';
import { type Decodable, decoder, encode, WireError } from './wire.js';

const { peer } = rkv;

export const PEER_MAGIC = 0x726b_7631;

/** Sent when a node opens or accepts a stream. */
export interface HelloFrame extends PeerHello {
  /** The intended recipient. */
  readonly to: NodeId;
  /** Shared by all streams of one dial attempt. 0 in a welcome. */
  readonly dialAttempt: number;
  /** The hello fills at least one packet, and the welcome must too, to test the path's MTU. */
  readonly isPadded?: boolean | undefined;
}

export type WelcomeFrame =
  | { readonly kind: 'accepted'; readonly hello: HelloFrame }
  | { readonly kind: 'refused'; readonly reason: string; readonly refuser?: HelloFrame };

interface RaftFrame {
  readonly messages: readonly PeerMessage[];
  /** The sender's `Log.syncedFrame`. */
  readonly syncedFrame?: number | undefined;
}

export interface ControlFrame extends RaftFrame {
  readonly heartbeat: NodeHeartbeat | null;
  /** IDs of snapshots that are ready to be fetched. */
  readonly offers: readonly number[];
}

export interface AppendFrame extends RaftFrame {
  /** The envelope contains appends, so it counts toward the flow-control window. */
  readonly counted: boolean;
  /** Cumulative ack: the number of counted envelopes received on this connection. */
  readonly acked: number;
}

export interface CallResponse {
  readonly id: number;
  readonly body: Uint8Array;
}

export interface CallRequest extends CallResponse {
  readonly method: number;
}

export interface CallFrame {
  readonly requests: readonly CallRequest[];
  readonly responses: readonly CallResponse[];
}

/** One decoded stream message. */
export type Received<Frame> =
  | { readonly kind: 'welcome'; readonly welcome: WelcomeFrame }
  | { readonly kind: 'frame'; readonly frame: Frame };

/** Larger than a jumbo frame. */
const HELLO_PADDING = new Uint8Array(10_000);

function helloProperties(hello: HelloFrame): rkv.peer.Hello.$Properties {
  const { versions, earlierBoots, earlierBootEnds, isPadded, ...rest } = hello;
  return {
    ...rest,
    ...(isPadded && { padding: HELLO_PADDING }),
    earlierBoots: [...earlierBoots],
    earlierBootEnds: [...earlierBootEnds],
    magic: PEER_MAGIC,
    minVersion: versions.min,
    maxVersion: versions.max,
  };
}

function helloFrom(properties: rkv.peer.Hello.$Properties): HelloFrame {
  const wire = properties as rkv.peer.Hello;
  if (wire.magic !== PEER_MAGIC) throw new WireError('not an rkv peer: wrong magic number');
  const { minVersion: min, maxVersion: max } = wire;
  if (min < 1 || max < min) throw new WireError(`invalid version range: ${min} to ${max}`);
  if (!wire.bootId) throw new WireError('hello has no boot ID');
  return {
    versions: { min, max },
    clusterId: wire.clusterId,
    node: nodeId(wire.node),
    to: nodeId(wire.to),
    diskId: wire.diskId,
    bootId: wire.bootId,
    bootCount: wire.bootCount,
    advertise: wire.advertise,
    dialAttempt: wire.dialAttempt,
    metadataAt: wire.metadataAt,
    earlierBoots: wire.earlierBoots,
    earlierBootEnds: wire.earlierBootEnds,
    ...(wire.padding.length > 0 && { isPadded: true }),
  };
}

export const encodeHello = (hello: HelloFrame): Buffer =>
  encode(peer.Hello, helloProperties(hello));

export const decodeHello = decoder(peer.Hello, helloFrom);

function welcomeProperties(welcome: WelcomeFrame): rkv.peer.Welcome.$Properties {
  if (welcome.kind === 'accepted') return { accepted: helloProperties(welcome.hello) };
  const { reason, refuser } = welcome;
  return { refused: reason, ...(refuser && { refuser: helloProperties(refuser) }) };
}

function welcomeFrom(wire: rkv.peer.Welcome.$Properties): WelcomeFrame {
  if (wire.accepted) return { kind: 'accepted', hello: helloFrom(wire.accepted) };
  if (typeof wire.refused === 'string') {
    const refuser = wire.refuser ? { refuser: helloFrom(wire.refuser) } : {};
    return { kind: 'refused', reason: wire.refused, ...refuser };
  }
  throw new WireError('welcome has no outcome');
}

/** A welcome has the same field number in every envelope, so one encoder serves all streams. */
export function encodeWelcome(welcome: WelcomeFrame): Buffer {
  return encode(peer.ControlEnvelope, { welcome: welcomeProperties(welcome) });
}

/** Returns the decoder of a stream whose first message is a welcome, and whose others are frames. */
const envelopeDecoder = <Envelope extends Pick<rkv.peer.ControlEnvelope, 'welcome'>, Frame>(
  type: Decodable<Envelope>,
  frameFrom: (wire: Envelope) => Frame,
) =>
  decoder(
    type,
    (wire): Received<Frame> =>
      wire.welcome
        ? { kind: 'welcome', welcome: welcomeFrom(wire.welcome) }
        : { kind: 'frame', frame: frameFrom(wire) },
  );

function heartbeatFrom(wire: rkv.peer.NodeHeartbeat): NodeHeartbeat {
  const { wallMs, clusterMs } = wire;
  if (!Number.isFinite(wallMs) || !Number.isFinite(clusterMs))
    throw new WireError('node heartbeat has an invalid timestamp');
  const leads = wire.leads?.leads as rkv.peer.Lead[] | undefined;
  return {
    node: nodeId(wire.node),
    wallMs,
    clusterMs,
    ...(wire.ineligible ? { ineligible: true as const } : {}),
    ...(wire.slow ? { slow: true as const } : {}),
    ...(wire.diskLow ? { diskLow: true as const } : {}),
    ...(typeof wire.spareDiskBytes === 'number' ? { spareDiskBytes: wire.spareDiskBytes } : {}),
    ...(wire.behindGroups.length > 0 ? { behindGroups: wire.behindGroups.map(groupId) } : {}),
    ledGroups:
      leads?.map((lead) => ({
        group: groupId(lead.group),
        term: term(lead.term),
        replica: replicaId(lead.replica),
      })) ?? null,
  };
}

export function encodeControl({ messages, heartbeat, offers, syncedFrame }: ControlFrame): Buffer {
  const leads = heartbeat?.ledGroups ? { leads: [...heartbeat.ledGroups] } : null;
  return encode(peer.ControlEnvelope, {
    messages: messages.map(messageProperties),
    heartbeat: heartbeat && { ...heartbeat, leads },
    offers: [...offers],
    syncedFrame: syncedFrame ?? 0,
  });
}

export const decodeControl = envelopeDecoder(
  peer.ControlEnvelope,
  (wire): ControlFrame => ({
    messages: wire.messages.map(messageFrom),
    heartbeat: wire.heartbeat ? heartbeatFrom(wire.heartbeat as rkv.peer.NodeHeartbeat) : null,
    offers: wire.offers,
    syncedFrame: wire.syncedFrame || undefined,
  }),
);

/** Rough encoded sizes of a Raft message, an entry and a call, without their payloads. */
const FRAMING_BYTES = { message: 48, entry: 16, call: 16 };

export function messageBytes({ payloads }: PeerMessage): number {
  let bytes = FRAMING_BYTES.message;
  for (const payload of payloads) bytes += payload.length + FRAMING_BYTES.entry;
  return bytes;
}

export const callBytes = (body: Uint8Array): number => body.length + FRAMING_BYTES.call;

/** Room for the fields of an envelope itself. */
const ENVELOPE_BYTES = 64;

export function encodeAppends({ messages, counted, acked, syncedFrame = 0 }: AppendFrame): Buffer {
  const bytes = messages.reduce((sum, message) => sum + messageBytes(message), ENVELOPE_BYTES);
  const wire = { messages: messages.map(messageProperties), counted, acked, syncedFrame };
  return encode(peer.AppendEnvelope, wire, bytes);
}

export const decodeAppends = envelopeDecoder(
  peer.AppendEnvelope,
  ({ messages, counted, acked, syncedFrame }): AppendFrame => ({
    messages: messages.map(messageFrom),
    counted,
    acked,
    syncedFrame: syncedFrame || undefined,
  }),
);

export function encodeCalls(frame: CallFrame): Buffer {
  let bytes = ENVELOPE_BYTES;
  for (const { body } of frame.requests) bytes += callBytes(body);
  for (const { body } of frame.responses) bytes += callBytes(body);
  return encode(peer.CallEnvelope, frame as rkv.peer.CallEnvelope.$Properties, bytes);
}

/** Bodies are views of the input; copy them to retain them beyond the request. */
export const decodeCalls = envelopeDecoder(
  peer.CallEnvelope,
  (wire): CallFrame => ({
    requests: (wire.requests as CallRequest[]).map(({ id, method, body }) => ({
      id,
      method,
      body,
    })),
    responses: (wire.responses as CallResponse[]).map(({ id, body }) => ({ id, body })),
  }),
);

/** `JoinRequest` and `JoinReply`, which each hold a JSON document. */
export const joinCodec = {
  encode: (value: unknown): Buffer =>
    encode(peer.JoinRequest, { json: Buffer.from(JSON.stringify(value)) }),
  decode: decoder(peer.JoinRequest, ({ json }): unknown =>
    json.length === 0 ? null : JSON.parse(Buffer.from(json).toString()),
  ),
};

// The snapshot stream.

export type SnapshotReceiverMessage =
  | { readonly kind: 'hello'; readonly hello: HelloFrame; readonly offer: number }
  | { readonly kind: 'acked'; readonly chunks: number }
  | { readonly kind: 'installed' }
  | { readonly kind: 'refused'; readonly reason: string };

export type SnapshotSenderMessage =
  | { readonly kind: 'welcome'; readonly welcome: WelcomeFrame }
  | { readonly kind: 'header'; readonly header: SnapshotHeader }
  | { readonly kind: 'chunk'; readonly data: Uint8Array; readonly crc: number }
  | { readonly kind: 'finish'; readonly totals: SnapshotSummary }
  | { readonly kind: 'abort'; readonly reason: string };

export const encodeSnapshotReceiverMessage = (message: SnapshotReceiverMessage): Buffer =>
  encode(peer.SnapshotReceiverMessage, receiverProperties(message));

function receiverProperties(message: SnapshotReceiverMessage) {
  switch (message.kind) {
    case 'hello':
      return { hello: helloProperties(message.hello), offer: message.offer };
    case 'acked':
      return { acked: message.chunks };
    case 'installed':
      return { installed: true };
    case 'refused':
      return { refused: message.reason || 'no reason given' };
  }
}

export const decodeSnapshotReceiverMessage = decoder(
  peer.SnapshotReceiverMessage,
  (wire): SnapshotReceiverMessage => {
    if (wire.hello) return { kind: 'hello', hello: helloFrom(wire.hello), offer: wire.offer };
    if (wire.refused) return { kind: 'refused', reason: wire.refused };
    if (wire.installed) return { kind: 'installed' };
    if (wire.acked > 0) return { kind: 'acked', chunks: wire.acked };
    throw new WireError('empty snapshot message');
  },
);

const headerFrom = (wire: rkv.peer.SnapshotHeader): SnapshotHeader => ({
  group: groupId(wire.group),
  from: replicaId(wire.from),
  to: replicaId(wire.to),
  term: term(wire.term),
  index: logIndex(wire.index),
  indexTerm: term(wire.indexTerm),
  formatVersion: wire.formatVersion,
  descriptor: Buffer.from(wire.descriptorBytes),
  dataBytes: wire.dataBytes,
  ...(wire.compressionRatio > 0 && { compressionRatio: wire.compressionRatio }),
});

export function encodeSnapshotSenderMessage(message: SnapshotSenderMessage): Buffer {
  const bytes = message.kind === 'chunk' ? message.data.length + ENVELOPE_BYTES : 0;
  return encode(peer.SnapshotSenderMessage, senderProperties(message), bytes);
}

function senderProperties(message: SnapshotSenderMessage) {
  switch (message.kind) {
    case 'welcome':
      return { welcome: welcomeProperties(message.welcome) };
    case 'header':
      return { header: { ...message.header, descriptorBytes: message.header.descriptor } };
    case 'chunk':
      return { chunk: message };
    case 'finish':
      return { finish: message.totals };
    case 'abort':
      return { abort: message.reason || 'no reason given' };
  }
}

/** A chunk is a view of the input, so the caller must not reuse that buffer. */
export const decodeSnapshotSenderMessage = decoder(
  peer.SnapshotSenderMessage,
  ({ welcome, header, chunk, finish, abort }): SnapshotSenderMessage => {
    if (welcome) return { kind: 'welcome', welcome: welcomeFrom(welcome) };
    if (header) return { kind: 'header', header: headerFrom(header as rkv.peer.SnapshotHeader) };
    if (chunk) return { kind: 'chunk', data: asBuffer(chunk.data!), crc: chunk.crc! };
    if (finish) {
      const { chunks, records, digest } = finish as rkv.peer.SnapshotSummary;
      return { kind: 'finish', totals: { chunks, records, digest } };
    }
    if (abort) return { kind: 'abort', reason: abort };
    throw new WireError('empty snapshot message');
  },
);
