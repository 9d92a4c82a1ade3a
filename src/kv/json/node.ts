/**
 * Reads a JSON document in place, without building a tree.
 *
 * A document is stored as canonical text, which is what `JSON.GET` returns: valid UTF-8 without
 * whitespace or duplicate names, with one spelling for each string and number. Two scalars are
 * therefore the same exactly if their bytes are (`-0.0` is not `0.0`). `parseJson` produces canonical text, `JsonEditor`
 * preserves it, and the other modules here rely on it.
 *
 * @see docs/internals/collections.md#json-documents
 */

import { asBuffer, type ByteKey, fromByteKey } from '../../common/bytes.js';
import { NameMap } from '../../common/map-key.js';
import { BYTES_PER_STEP } from '../handler/budget.js';
import type { Txn } from '../handler/txn.js';
import {
  BACKSLASH,
  COMMA,
  isClosing,
  isOpening,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
  SCANNED_BYTES_PER_STEP,
  stringEnd,
  valueEnd,
} from './scan.js';

/** Counts work and memory against a command's execution budget. */
export type Meter = Pick<Txn, 'charge' | 'checkSize'>;
/** For callers that do not run on a node's event loop. */
export const UNMETERED: Meter = { charge() {}, checkSize() {} };

/** The most levels of arrays and objects in a document. */
export const MAX_JSON_DEPTH = 128;

/** As reported by `JSON.TYPE`. A `number` is a floating-point number. */
export type JsonType = 'null' | 'boolean' | 'integer' | 'number' | 'string' | 'array' | 'object';
/** A `bigint` is a signed or unsigned 64-bit integer, and a `number` is a float, even if it is whole. */
export type JsonNumber = bigint | number;
/** The canonical text of a member's name, including its quotes. */
export type QuotedName = ByteKey;

/** The cost of creating a node or a view of its bytes, including garbage collection. */
export const NODE_STEPS = 12;
/** The fixed cost of converting a name or a scalar to a JavaScript value. */
const DECODE_STEPS = 30;

const DOT = 0x2e;
const LETTER_E = 0x65;
const LETTER_F = 0x66;
const LETTER_N = 0x6e;
const LETTER_T = 0x74;

/** A value and its position in a document. Its methods charge the document's meter. */
export class JsonNode {
  readonly meter: Meter;
  readonly parent: JsonNode | null;
  /** The offset of a member's name. Equals `start` for any other value. */
  readonly entryStart: number;
  /** The offset of the value, which identifies it within its document. */
  readonly start: number;
  readonly #text: Buffer;
  /** Found on demand, so that a path can enter a large container without scanning all of it. */
  #end: number | null;

  /** @param text - Canonical text, which is neither copied nor checked. */
  static root(text: Uint8Array, meter: Meter): JsonNode {
    return new JsonNode(asBuffer(text), meter, null, 0);
  }

  constructor(text: Buffer, meter: Meter, parent: JsonNode | null, entryStart: number) {
    const isMember = parent !== null && text[parent.start] === OPEN_OBJECT;
    this.meter = meter;
    this.parent = parent;
    this.entryStart = entryStart;
    this.start = isMember ? stringEnd(text, entryStart) + 1 : entryStart;
    this.#text = text;
    this.#end = parent === null ? text.length : null;
    meter.charge(NODE_STEPS + (this.start - entryStart) / SCANNED_BYTES_PER_STEP);
  }

  /** The offset after the value. */
  get end(): number {
    if (this.#end === null) {
      this.#end = valueEnd(this.#text, this.start);
      this.meter.charge((this.#end - this.start) / SCANNED_BYTES_PER_STEP);
    }
    return this.#end;
  }

  /** The value's canonical text, which shares memory with the document. */
  get bytes(): Buffer {
    this.meter.charge(NODE_STEPS);
    return this.parent === null ? this.#text : this.#text.subarray(this.start, this.end);
  }

  get type(): JsonType {
    switch (this.#text[this.start]) {
      case OPEN_OBJECT:
        return 'object';
      case OPEN_ARRAY:
        return 'array';
      case QUOTE:
        return 'string';
      case LETTER_T:
      case LETTER_F:
        return 'boolean';
      case LETTER_N:
        return 'null';
      default:
        for (let offset = this.start; offset < this.end; offset++)
          if (this.#text[offset] === DOT || this.#text[offset] === LETTER_E) return 'number';
        return 'integer';
    }
  }

  /** The value of a `boolean`. */
  boolean(): boolean {
    return this.#text[this.start] === LETTER_T;
  }

  /** The value of an `integer` or a `number`. */
  number(): JsonNumber {
    const digits = this.#latin1(this.start, this.end);
    return this.type === 'integer' ? BigInt(digits) : Number(digits);
  }

  /** The value of a `string`, as UTF-8. */
  string(): Buffer {
    return this.#unquote(this.start, this.end);
  }

  /** The name of an object's member, as UTF-8. */
  name(): Buffer {
    return this.#unquote(this.entryStart, this.start - 1);
  }

  /** The first element or member. Null for a scalar or an empty container. */
  firstChild(): JsonNode | null {
    const text = this.#text;
    if (!isOpening(text[this.start]) || isClosing(text[this.start + 1])) return null;
    return new JsonNode(text, this.meter, this, this.start + 1);
  }

  nextSibling(): JsonNode | null {
    const { end, parent } = this;
    if (parent === null) return null;
    if (this.#text[end] === COMMA) return new JsonNode(this.#text, this.meter, parent, end + 1);
    // Saves scanning the parent again after its children have been visited.
    parent.#end = end + 1;
    return null;
  }

  /** The elements or members, in order, and at most `limit` of them. Empty for a scalar. */
  children(limit = Infinity): JsonNode[] {
    const children: JsonNode[] = [];
    for (
      let child = this.firstChild();
      child && children.length < limit;
      child = child.nextSibling()
    )
      children.push(child);
    return children;
  }

  /** The number of elements or members. */
  count(): number {
    let count = 0;
    for (let child = this.firstChild(); child; child = child.nextSibling()) count++;
    return count;
  }

  /** Finds an element of an array in linear time. A negative index counts from the end. */
  element(index: number): JsonNode | null {
    let remaining = index < 0 ? index + this.count() : index;
    if (remaining < 0) return null;
    let child = this.firstChild();
    while (child && remaining-- > 0) child = child.nextSibling();
    return child;
  }

  /** Finds a member of an object in linear time. */
  member(name: QuotedName): JsonNode | null {
    let child = this.firstChild();
    while (child && !child.#hasName(name)) child = child.nextSibling();
    return child;
  }

  /** The members of an object, in order, by their `QuotedName`. */
  members(): NameMap<JsonNode> {
    const members = new NameMap<JsonNode>();
    for (let child = this.firstChild(); child; child = child.nextSibling())
      members.set(this.#latin1(child.entryStart, child.start - 1), child);
    return members;
  }

  /** Compares deeply, ignoring the order of members. An integer never equals a float. */
  equals(other: JsonNode): boolean {
    const length = this.end - this.start;
    if (length !== other.end - other.start || this.type !== other.type) return false;
    if (this.type === 'object') {
      // The lengths are equal, so the other object has no room for additional members.
      const others = other.members();
      return [...this.members()].every(([name, member]) => others.get(name)?.equals(member));
    }
    if (this.type === 'array') {
      const others = other.children();
      return this.children().every((element, index) => others[index]?.equals(element));
    }
    this.meter.charge(NODE_STEPS + length / BYTES_PER_STEP);
    return this.#text.compare(other.#text, other.start, other.end, this.start, this.end) === 0;
  }

  #hasName(name: QuotedName): boolean {
    if (this.start - 1 - this.entryStart !== name.length) return false;
    for (let i = 1; i < name.length; i++)
      if (this.#text[this.entryStart + i] !== name.charCodeAt(i)) return false;
    return true;
  }

  #latin1(start: number, end: number): ByteKey {
    this.meter.charge(DECODE_STEPS + (end - start));
    return this.#text.toString('latin1', start, end);
  }

  #unquote(start: number, end: number): Buffer {
    this.meter.charge(DECODE_STEPS + (end - start) / BYTES_PER_STEP);
    const content = this.#text.subarray(start + 1, end - 1);
    if (!content.includes(BACKSLASH)) return content;
    // Canonical text escapes only ASCII characters, so all other bytes pass through as Latin-1.
    return fromByteKey(JSON.parse(this.#latin1(start, end)));
  }
}
