/**
 * Serializes commands and results, and guarantees that they can be deserialized. A committed command
 * that cannot be would stop every node, also on replay. Skipping it during apply is not an option:
 * a stack overflow may occur on only some replicas, which would then diverge.
 */
import { types } from 'node:util';
import { deserialize, serialize } from 'node:v8';

/** V8 recurses, and overflows an empty stack of the default size at about 2,000 levels. */
const MAX_DEPTH = 128;

/** @throws {TypeError} If the value does not survive a round trip or is nested too deeply. */
export function encodeValue(value: unknown): Buffer {
  try {
    const bytes = serialize(value);
    // The copy has no getters or prototypes that could hide what was serialized.
    checkNesting(deserialize(bytes), new Set(), new Set());
    return bytes;
  } catch (cause) {
    throw new TypeError(types.isNativeError(cause) ? cause.message : 'a getter failed');
  }
}

/** Visits objects in V8's order. A repeated object is a back-reference, which adds no depth. */
function checkNesting(value: unknown, ancestors: Set<object>, seen: Set<object>): void {
  if (typeof value !== 'object' || value === null) return;
  // Only some versions of V8 can deserialize this.
  if (ancestors.has(value) && types.isNativeError(value))
    throw new TypeError('an error is reachable from its own cause');
  if (seen.has(value)) return;
  if (ancestors.size === MAX_DEPTH)
    throw new TypeError(`it is nested more than ${MAX_DEPTH} levels deep`);
  seen.add(value);
  ancestors.add(value);
  for (const child of childrenOf(value)) checkNesting(child, ancestors, seen);
  ancestors.delete(value);
}

function childrenOf(value: object): Iterable<unknown> {
  if (types.isMap(value)) return [...value].flat();
  if (types.isSet(value)) return value;
  if (types.isNativeError(value)) return [value.cause];
  return ArrayBuffer.isView(value) || types.isStringObject(value) ? [] : Object.values(value);
}
