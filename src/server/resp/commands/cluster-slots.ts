/** CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT, implemented by scanning the slot's bucket. */

import { formatInteger, parseInteger } from '../../../common/decimal.js';
import { unwrapReply, type WalkReply } from '../../../common/reply.js';
import { SLOTS, SLOTS_PER_BUCKET } from '../../../common/shard/slot.js';
import { decodePosition, encodePosition, type ScanPosition } from '../../../kv/scan-cursor.js';
import type { LocalCall } from '../registry.js';
import { NOT_AN_INTEGER } from './parse.js';

const LIMIT = Buffer.from('LIMIT');
const SLOT = Buffer.from('SLOT');
const PAGE_SIZE = 1000;

function parseSlot(arg: Uint8Array | undefined): number | null {
  const value = arg === undefined ? null : parseInteger(arg);
  return value === null || value < 0n || value >= BigInt(SLOTS) ? null : Number(value);
}

/** Returns up to `limit` keys of the slot. Uses database 0, as Redis Cluster does. */
async function scanSlot(call: LocalCall, slot: number, limit: number): Promise<Uint8Array[]> {
  const bucket = Math.floor(slot / SLOTS_PER_BUCKET);
  const found: Uint8Array[] = [];
  let from: ScanPosition | null = { bucket, after: null };
  while (from !== null && from.bucket === bucket && found.length < limit) {
    const args: Uint8Array[] = [
      encodePosition(from),
      LIMIT,
      formatInteger(PAGE_SIZE),
      SLOT,
      formatInteger(slot),
    ];
    const [next, keys]: WalkReply = unwrapReply(
      await call.execute({ name: 'rkv.walk', database: 0, args }),
    );
    found.push(...keys);
    from = next && decodePosition(next);
  }
  return found.slice(0, limit);
}

export async function countKeysInSlot(call: LocalCall): Promise<void> {
  const slot = parseSlot(call.args[0]);
  if (parseInteger(call.args[0] as Uint8Array) === null) call.out.error(NOT_AN_INTEGER);
  else if (slot === null) call.out.error('ERR Invalid slot');
  else call.out.integer((await scanSlot(call, slot, Number.POSITIVE_INFINITY)).length);
}

export async function getKeysInSlot(call: LocalCall): Promise<void> {
  const { args, out } = call;
  const slot = parseSlot(args[0]);
  const limit = parseInteger(args[1] as Uint8Array);
  if (parseInteger(args[0] as Uint8Array) === null || limit === null) out.error(NOT_AN_INTEGER);
  else if (slot === null || limit < 0n) out.error('ERR Invalid slot or number of keys');
  else {
    const keys = await scanSlot(call, slot, Number(limit));
    out.array(keys.length);
    for (const key of keys) out.bulk(key);
  }
}
