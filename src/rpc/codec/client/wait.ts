/** Codecs of `Kv/Wait` in proto/kv.proto, shared by the client and the server. */
import type { Command } from '../../../api/request.js';
import { rkv } from '../generated/client.js';
import { encode } from '../wire.js';

const { v1 } = rkv;

export type WaitMessage =
  | { readonly kind: 'plan'; readonly args: readonly Uint8Array[]; readonly timeoutMs: number }
  | { readonly kind: 'heartbeat' | 'turn' };

export const WAIT_PATH = '/rkv.v1.Kv/Wait';

export const encodeWaitRequest = ({ name, database, args }: Command): Buffer =>
  encode(v1.WaitRequest, { command: name, database, args: [...args] });

export function toWaitReply(message: WaitMessage): rkv.v1.WaitReply.$Properties {
  if (message.kind !== 'plan') return { isTurn: message.kind === 'turn' };
  const timeoutMs = Math.min(message.timeoutMs, Number.MAX_SAFE_INTEGER);
  return { plan: { args: [...message.args], timeoutMs } };
}

export function decodeWaitReply(bytes: Uint8Array): WaitMessage {
  const { plan, isTurn } = v1.WaitReply.decode(bytes);
  if (plan) return { kind: 'plan', args: plan.args ?? [], timeoutMs: plan.timeoutMs ?? 0 };
  return { kind: isTurn ? 'turn' : 'heartbeat' };
}
