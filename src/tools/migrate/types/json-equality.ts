/**
 * Compares a document that Redis has printed with rkv's copy. Redis packs an array of floats into the
 * narrowest type that holds them, and may print only the digits that identify an element within that
 * type: 299.8 for the 16-bit 299.75. An RDB file and the replication stream have the exact value.
 */
import type { JsonNode } from '../../../kv/json/node.js';

/** bfloat16, and IEEE 754 half and single precision. */
const PACKED_FLOATS = [
  { fractionBits: 7, minExponent: -126 },
  { fractionBits: 10, minExponent: -14 },
  { fractionBits: 23, minExponent: -126 },
];

/** Whether `exact` fits a packed type, in which `printed` is a shortest decimal that rounds to it. */
function isAbbreviation(printed: number, exact: number): boolean {
  if (exact === 0) return false;
  return PACKED_FLOATS.some(({ fractionBits, minExponent }) => {
    // Redis prints the whole numbers of a 16-bit type in full.
    if (fractionBits < 16 && Number.isInteger(exact)) return false;
    const spacingAt = (value: number): number =>
      2 ** (Math.max(Math.floor(Math.log2(Math.abs(value))), minExponent) - fractionBits);
    const roundsToExact = (value: number): boolean => {
      const spacing = spacingAt(value);
      const error = Math.abs(value - exact);
      return error < spacing / 2 || (error === spacing / 2 && exact % (2 * spacing) === 0);
    };
    if (exact % spacingAt(exact) !== 0 || !roundsToExact(printed)) return false;
    let digits = 1;
    while (!roundsToExact(Number(exact.toPrecision(digits)))) digits++;
    return Number(printed.toPrecision(digits)) === printed;
  });
}

/** Like `JsonNode.equals`, but accepts abbreviated elements in the source's arrays of floats. */
export function isSameJson(source: JsonNode, target: JsonNode): boolean {
  if (source.type !== target.type) return false;
  if (source.type === 'object') {
    const members = [...source.members()];
    const copies = target.members();
    return (
      members.length === target.count() &&
      members.every(([name, member]) => {
        const copy = copies.get(name);
        return copy !== undefined && isSameJson(member, copy);
      })
    );
  }
  if (source.type !== 'array') return source.equals(target);
  const [elements, copies] = [source.children(), target.children()];
  if (elements.length !== copies.length) return false;
  const mayBePacked = [...elements, ...copies].every(({ type }) => type === 'number');
  return elements.every((element, i) => {
    const copy = copies[i] as JsonNode;
    if (isSameJson(element, copy)) return true;
    return mayBePacked && isAbbreviation(Number(element.number()), Number(copy.number()));
  });
}
