/**
 * An entry made ready: decoded once, its commands looked up in the catalogue, and the rows named
 * that must be in memory before it is applied.
 */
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
  /** One per command of a `commands` entry; null where the arguments are wrong. */
  readonly calls: readonly (Call | null)[];
  /**
   * Of `expire`, `expireFields`: one per due key. Of `effects`: of its reads, then of its effects.
   * Of `commands`: see `takenOf`, `elementsTaken`.
   */
  readonly places: readonly PrefetchRequest[];
  /** Those of the wants that ask for a whole collection. */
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

/** Collections that go to another key without a copy, under the name that they have before. */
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
 * Elements that a later command asks of a collection which has another key by then: they are to be
 * found under the one that it has now. `keys`: that one, by the later one.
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
      // One that is asked for as a whole may be one of them, under the name that it has by then.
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

/** What apply will look at: keys that have left the range are answered `moved` unseen. */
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
