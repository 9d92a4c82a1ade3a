/** Decodes an entry, parses its commands and lists the records to prefetch before it is applied. */
import { type BucketRange, contains } from '../../common/shard/descriptor.js';
import { decodeConfig, decodeEntry } from '../../rpc/codec/entry/codec.js';
import type { EntryPayload } from '../../rpc/codec/entry/types.js';
import type { PrefetchRequest } from '../../storage/store/types.js';
import { memberName } from '../collections/element-names.js';
import type { CommittedEntry } from '../state-machine-types.js';
import { type Call, prefetchKey, prepareCall } from './call.js';

export interface PreparedEntry {
  /** Null for the no-op that opens a term. */
  readonly payload: EntryPayload | null;
  /** One per command of a `commands` entry; null if the arguments are invalid. */
  readonly calls: readonly (Call | null)[];
  /**
   * Keys to prefetch besides those of `calls`: the expired keys (`expire`, `expireFields`), the
   * reads followed by the writes (`effects`), or renamed collections (`commands`).
   */
  readonly keyRefs: readonly PrefetchRequest[];
  /** The prefetch requests that load an entire collection. */
  readonly wholeCollections: readonly PrefetchRequest[];
}

const EMPTY: readonly never[] = [];

function decodePayload(entry: CommittedEntry): EntryPayload | null {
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

function findWholeCollections(calls: readonly (Call | null)[]): readonly PrefetchRequest[] {
  let wholeCollections: PrefetchRequest[] | null = null;
  for (const call of calls) {
    for (const prefetch of call?.prefetches ?? EMPTY) {
      if (prefetch.allElements !== true) continue;
      wholeCollections ??= [];
      wholeCollections.push(prefetch);
    }
  }
  return wholeCollections ?? EMPTY;
}

/** Returns the source keys of collections that are renamed without copying. */
function findRenamedCollections(
  calls: readonly (Call | null)[],
  found: PrefetchRequest[] | null = null,
): PrefetchRequest[] | null {
  let renamed = found;
  for (const call of calls) {
    if (call?.reusesElements) {
      renamed ??= [];
      renamed.push(call.prefetches[0] as PrefetchRequest);
    }
    if (call?.inner) renamed = findRenamedCollections(call.inner, renamed);
  }
  return renamed;
}

const qualifiedKey = ({ database, key }: PrefetchRequest): string => `${database}:${key}`;

/**
 * Returns the elements that later commands access through a renamed collection, which must be
 * prefetched under its original key. `keys` maps new keys to original keys.
 */
function findRenamedElements(
  calls: readonly (Call | null)[],
  keys = new Map<string, PrefetchRequest>(),
  found: PrefetchRequest[] = [],
): PrefetchRequest[] {
  for (const call of calls) {
    if (call?.reusesElements) {
      const [from, to] = call.prefetches as [PrefetchRequest, PrefetchRequest];
      keys.set(qualifiedKey(to), keys.get(qualifiedKey(from)) ?? from);
    } else if (call?.inner !== undefined) {
      findRenamedElements(call.inner, keys, found);
    } else if (call !== null && keys.size > 0) {
      for (const { elements, ...keyRef } of call.prefetches) {
        const before = elements && keys.get(qualifiedKey(keyRef));
        if (before) found.push({ ...before, elements });
      }
    }
  }
  return found;
}

export function prepareEntry(entry: CommittedEntry): PreparedEntry {
  const payload = decodePayload(entry);
  switch (payload?.kind) {
    case 'commands': {
      const calls = payload.commands.map(({ command }) => prepareCall(command));
      const wholeCollections = findWholeCollections(calls);
      const renamed = findRenamedCollections(calls);
      if (renamed === null) return { payload, calls, keyRefs: EMPTY, wholeCollections };
      const elements = findRenamedElements(calls);
      if (wholeCollections.length === 0)
        return { payload, calls, keyRefs: elements, wholeCollections };
      // A collection that is read in full may be a renamed one under its new key.
      const whole = renamed.map((prefetch) => ({ ...prefetch, allElements: true }));
      return {
        payload,
        calls,
        keyRefs: [...whole, ...elements],
        wholeCollections: [...wholeCollections, ...whole],
      };
    }
    case 'expire': {
      const keyRefs = payload.expired.map((expired) =>
        prefetchKey(expired.database, expired.key, 'meta'),
      );
      return { payload, calls: EMPTY, keyRefs, wholeCollections: EMPTY };
    }
    case 'expireFields': {
      const keyRefs = payload.hashes.map(({ database, key, fields }) => ({
        ...prefetchKey(database, key, 'value'),
        elements: fields.map(({ field }) => memberName(field)),
      }));
      return { payload, calls: EMPTY, keyRefs, wholeCollections: EMPTY };
    }
    case 'effects': {
      const named = [...payload.reads, ...payload.effects];
      const keyRefs = named.map((item) => prefetchKey(item.database, item.key, 'meta'));
      return { payload, calls: EMPTY, keyRefs, wholeCollections: EMPTY };
    }
    default:
      return { payload, calls: EMPTY, keyRefs: EMPTY, wholeCollections: EMPTY };
  }
}

/** Lists the records to prefetch. Keys outside `range` are rejected as `moved` without a read. */
export function prefetchRequests(
  { calls, keyRefs }: PreparedEntry,
  range: BucketRange,
): readonly PrefetchRequest[] {
  const prefetches: PrefetchRequest[] = [];
  for (const call of calls) {
    if (call === null) continue;
    for (const prefetch of call.prefetches)
      if (contains(range, prefetch.bucket)) prefetches.push(prefetch);
  }
  for (const keyRef of keyRefs) if (contains(range, keyRef.bucket)) prefetches.push(keyRef);
  return prefetches;
}
