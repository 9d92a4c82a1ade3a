/** Decodes an entry, parses its commands and lists the records to prefetch before it is applied. */
import { type BucketRange, contains } from '../../common/shard/descriptor.js';
import { decodeConfig, decodeEntry } from '../../rpc/codec/entry/codec.js';
import type { EntryPayload } from '../../rpc/codec/entry/types.js';
import type { PrefetchRequest } from '../../storage/store/types.js';
import { memberName } from '../collections/names.js';
import type { CommittedEntry } from '../types.js';
import { type Call, prepareCall, wantOf } from './call.js';

export interface Prepared {
  /** Null for the no-op that opens a term. */
  readonly payload: EntryPayload | null;
  /** One per command of a `commands` entry; null if the arguments are invalid. */
  readonly calls: readonly (Call | null)[];
  /**
   * Keys to prefetch besides those of `calls`: the expired keys (`expire`, `expireFields`), the
   * reads followed by the writes (`effects`), or renamed collections (`commands`).
   */
  readonly places: readonly PrefetchRequest[];
  /** The prefetch requests that load an entire collection. */
  readonly wholes: readonly PrefetchRequest[];
}

const NOTHING: readonly never[] = [];

function payloadOf(entry: CommittedEntry): EntryPayload | null {
  if (entry.payload !== undefined) return entry.payload;
  switch (entry.kind) {
    case 'noop':
      return null;
    case 'config':
      return decodeConfig(entry.bytes);
    case 'normal':
      return decodeEntry(entry.bytes);
  }
}

function wholesOf(calls: readonly (Call | null)[]): readonly PrefetchRequest[] {
  let wholes: PrefetchRequest[] | null = null;
  for (const call of calls) {
    for (const want of call?.wants ?? NOTHING) {
      if (want.allElements !== true) continue;
      wholes ??= [];
      wholes.push(want);
    }
  }
  return wholes ?? NOTHING;
}

/** Returns the source keys of collections that are renamed without copying. */
function takenOf(
  calls: readonly (Call | null)[],
  found: PrefetchRequest[] | null = null,
): PrefetchRequest[] | null {
  let taken = found;
  for (const call of calls) {
    if (call?.takes) {
      taken ??= [];
      taken.push(call.wants[0] as PrefetchRequest);
    }
    if (call?.inner) taken = takenOf(call.inner, taken);
  }
  return taken;
}

const nameOf = ({ database, key }: PrefetchRequest): string => `${database}:${key}`;

/**
 * Returns the elements that later commands access through a renamed collection, which must be
 * prefetched under its original key. `keys` maps new keys to original keys.
 */
function elementsTaken(
  calls: readonly (Call | null)[],
  keys = new Map<string, PrefetchRequest>(),
  found: PrefetchRequest[] = [],
): PrefetchRequest[] {
  for (const call of calls) {
    if (call?.takes) {
      const [from, to] = call.wants as [PrefetchRequest, PrefetchRequest];
      keys.set(nameOf(to), keys.get(nameOf(from)) ?? from);
    } else if (call?.inner !== undefined) {
      elementsTaken(call.inner, keys, found);
    } else if (call !== null && keys.size > 0) {
      for (const { elements, ...place } of call.wants) {
        const before = elements && keys.get(nameOf(place));
        if (before) found.push({ ...before, elements });
      }
    }
  }
  return found;
}

export function prepareEntry(entry: CommittedEntry): Prepared {
  const payload = payloadOf(entry);
  switch (payload?.kind) {
    case 'commands': {
      const calls = payload.commands.map(({ command }) => prepareCall(command));
      const wholes = wholesOf(calls);
      const taken = takenOf(calls);
      if (taken === null) return { payload, calls, places: NOTHING, wholes };
      const elements = elementsTaken(calls);
      if (wholes.length === 0) return { payload, calls, places: elements, wholes };
      // A collection that is read in full may be a renamed one under its new key.
      const whole = taken.map((want) => ({ ...want, whole: true }));
      return { payload, calls, places: [...whole, ...elements], wholes: [...wholes, ...whole] };
    }
    case 'expire': {
      const places = payload.due.map((due) => wantOf(due.database, due.key, 'header'));
      return { payload, calls: NOTHING, places, wholes: NOTHING };
    }
    case 'expireFields': {
      const places = payload.hashes.map(({ database, key, fields }) => ({
        ...wantOf(database, key, 'head'),
        elements: fields.map(({ field }) => memberName(field)),
      }));
      return { payload, calls: NOTHING, places, wholes: NOTHING };
    }
    case 'effects': {
      const named = [...payload.reads, ...payload.effects];
      const places = named.map((one) => wantOf(one.database, one.key, 'header'));
      return { payload, calls: NOTHING, places, wholes: NOTHING };
    }
    default:
      return { payload, calls: NOTHING, places: NOTHING, wholes: NOTHING };
  }
}

/** Lists the records to prefetch. Keys outside `range` are rejected as `moved` without a read. */
export function wantsOf(
  { calls, places }: Prepared,
  range: BucketRange,
): readonly PrefetchRequest[] {
  const wants: PrefetchRequest[] = [];
  for (const call of calls) {
    if (call === null) continue;
    for (const want of call.wants) if (contains(range, want.bucket)) wants.push(want);
  }
  for (const place of places) if (contains(range, place.bucket)) wants.push(place);
  return wants;
}
