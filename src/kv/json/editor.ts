/** Changes a JSON document by splicing its canonical text. */

import { MAX_VALUE_BYTES } from '../../api/limits.js';
import { asBuffer } from '../../common/bytes.js';
import { sortSteps } from '../handler/budget.js';
import { CommandError } from '../handler/errors.js';
import { allocate, objectText } from './format.js';
import { JsonNode, MAX_JSON_DEPTH, NODE_STEPS } from './node.js';
import { COMMA, isClosing, isOpening, nestingDepth, SCANNED_BYTES_PER_STEP } from './scan.js';

export const DOCUMENT_TOO_LARGE = new CommandError(
  `ERR JSON document exceeds the limit of ${MAX_VALUE_BYTES} bytes`,
  'TOO_LARGE',
);
export const DOCUMENT_TOO_DEEP = new CommandError(
  `ERR recursion limit exceeded: a JSON document may have ${MAX_JSON_DEPTH} levels`,
  'LIMIT',
);

/** Puts `texts` in place of the bytes `start <= offset < end` of the original document. */
interface Splice {
  /** `insert` and `remove` apply to whole elements or members, and also add or drop their commas. */
  readonly kind: 'replace' | 'insert' | 'remove';
  readonly start: number;
  readonly end: number;
  readonly texts: readonly Uint8Array[];
}

const SPLICE_STEPS = 30;

/**
 * Collects edits of a document, and applies them together. Nodes always refer to the original
 * document, which is never modified. All texts must be canonical.
 *
 * An edit inside a value that is replaced or removed has no effect. If a value is replaced twice,
 * the last replacement wins. An edit that would exceed `MAX_JSON_DEPTH` throws a `CommandError`.
 */
export class JsonEditor {
  readonly #root: JsonNode;
  readonly #splices: Splice[] = [];

  /** @param root - The value to edit: a whole document, or a part of one. */
  constructor(root: JsonNode) {
    this.#root = root;
  }

  get hasEdits(): boolean {
    return this.#splices.length > 0;
  }

  replace(node: JsonNode, text: Uint8Array): void {
    this.#checkDepth(node.parent, text);
    this.#add({ kind: 'replace', start: node.start, end: node.end, texts: [text] });
  }

  /**
   * Removes elements or members. The root cannot be removed.
   *
   * @returns How many distinct nodes were given, not counting those inside another.
   */
  remove(nodes: readonly JsonNode[]): number {
    this.#root.meter.charge(sortSteps(nodes.length));
    let count = 0;
    let removedUntil = 0;
    for (const node of nodes.toSorted((a, b) => a.start - b.start)) {
      if (node.start < removedUntil) continue;
      this.#add({ kind: 'remove', start: node.entryStart, end: node.end, texts: [] });
      removedUntil = node.end;
      count++;
    }
    return count;
  }

  /** Inserts elements before a nonnegative index, or at the end if the array has no such index. */
  insert(array: JsonNode, index: number, texts: readonly Uint8Array[]): void {
    for (const text of texts) this.#checkDepth(array, text);
    const next = index === Infinity ? null : array.element(index);
    const start = next?.start ?? array.end - 1;
    this.#add({ kind: 'insert', start, end: start, texts });
  }

  /** Appends a member, whose UTF-8 name must be new to the object and to earlier edits of it. */
  addMember(object: JsonNode, name: Uint8Array, text: Uint8Array): void {
    this.#checkDepth(object, text);
    const member = objectText([[name, text]], object.meter).subarray(1, -1);
    const start = object.end - 1;
    this.#add({ kind: 'insert', start, end: start, texts: [member] });
  }

  /** @param suffix - The canonical text of a string, including its quotes. */
  appendString(node: JsonNode, suffix: Uint8Array): void {
    const start = node.end - 1;
    this.#add({ kind: 'replace', start, end: start, texts: [suffix.subarray(1, -1)] });
  }

  /**
   * Applies a merge patch (RFC 7396) once to each value. If one value contains another, the inner
   * one is patched first. A patch of `null` replaces a value with null.
   */
  merge(nodes: readonly JsonNode[], patch: Uint8Array): void {
    const { meter } = this.#root;
    meter.charge(sortSteps(nodes.length));
    const sorted = nodes.toSorted((a, b) => a.start - b.start);
    for (let next = 0; next < sorted.length;) {
      const outer = sorted[next]!;
      const inner: JsonNode[] = [];
      for (; next < sorted.length && sorted[next]!.start < outer.end; next++)
        if (sorted[next]!.start > outer.start) inner.push(sorted[next]!);
      if (inner.length === 0) this.#merge(outer, JsonNode.root(patch, meter));
      else this.replace(outer, mergeNested(outer, inner, patch));
    }
  }

  /**
   * Returns the canonical text of the edited value.
   *
   * @throws {CommandError} `DOCUMENT_TOO_LARGE`
   */
  finish(): Buffer {
    const { bytes: source, start: base, meter } = this.#root;
    const splices = this.#effectiveSplices();
    let capacity = source.length;
    for (const { start, end, texts } of splices)
      capacity += texts.reduce((sum, text) => sum + text.length + 1, start - end);
    // The capacity exceeds the final length by at most one comma per splice.
    if (capacity - splices.length > MAX_VALUE_BYTES) throw DOCUMENT_TOO_LARGE;

    const output = allocate(capacity, meter);
    let read = 0;
    let written = 0;
    for (const { kind, start, end, texts } of splices) {
      written += source.copy(output, written, read, start - base);
      read = end - base;
      // Commas depend on the output so far, because an adjacent splice may have changed a neighbor.
      for (const text of texts) {
        if (kind === 'insert' && endsValue(output[written - 1])) output[written++] = COMMA;
        output.set(text, written);
        written += text.length;
        if (kind === 'insert' && !isClosing(source[read])) output[written++] = COMMA;
      }
      if (kind !== 'remove') continue;
      // A removal drops the following comma, or at the end of its container, the preceding one.
      if (source[read] === COMMA) read++;
      else if (output[written - 1] === COMMA) written--;
    }
    written += source.copy(output, written, read);
    if (written > MAX_VALUE_BYTES) throw DOCUMENT_TOO_LARGE;
    return output.subarray(0, written);
  }

  /** The splices in document order, without those that another one overrides. */
  #effectiveSplices(): Splice[] {
    if (this.#splices.length === 1) return this.#splices;
    this.#root.meter.charge(sortSteps(this.#splices.length));
    const effective: Splice[] = [];
    for (const splice of this.#splices.sort((a, b) => a.start - b.start || a.end - b.end)) {
      const previous = effective.at(-1);
      if (previous === undefined || splice.start >= previous.end) effective.push(splice);
      else if (splice.start === previous.start) effective[effective.length - 1] = splice;
    }
    return effective;
  }

  #merge(node: JsonNode, patch: JsonNode): void {
    if (node.type !== 'object' || patch.type !== 'object') {
      this.replace(node, withoutNullMembers(patch));
      return;
    }
    const members = node.members();
    for (const [name, change] of patch.members()) {
      const member = members.get(name);
      if (change.type === 'null') {
        if (member) this.remove([member]);
      } else if (member) this.#merge(member, change);
      else this.addMember(node, change.name(), withoutNullMembers(change));
    }
  }

  #add(splice: Splice): void {
    this.#root.meter.charge(SPLICE_STEPS);
    this.#splices.push(splice);
  }

  #checkDepth(container: JsonNode | null, text: Uint8Array): void {
    const { meter } = this.#root;
    meter.charge(NODE_STEPS);
    if (container === null || !isOpening(text[0])) return;
    let depth = 0;
    for (let node: JsonNode | null = container; node; node = node.parent) depth++;
    meter.charge(depth + text.length / SCANNED_BYTES_PER_STEP);
    if (depth + nestingDepth(asBuffer(text)) > MAX_JSON_DEPTH) throw DOCUMENT_TOO_DEEP;
  }
}

const endsValue = (byte: number | undefined): boolean => byte !== COMMA && !isOpening(byte);

/** Patches the inner values and then the result, in two passes because both may change one member. */
function mergeNested(outer: JsonNode, inner: readonly JsonNode[], patch: Uint8Array): Buffer {
  const firstPass = new JsonEditor(outer);
  firstPass.merge(inner, patch);
  const patched = JsonNode.root(firstPass.finish(), outer.meter);
  const secondPass = new JsonEditor(patched);
  secondPass.merge([patched], patch);
  return secondPass.finish();
}

/** The result of applying a merge patch to a missing value. Arrays are kept as they are. */
function withoutNullMembers(patch: JsonNode): Buffer {
  const editor = new JsonEditor(patch);
  const visit = (node: JsonNode): void => {
    if (node.type !== 'object') return;
    for (let member = node.firstChild(); member; member = member.nextSibling()) {
      if (member.type === 'null') editor.remove([member]);
      else visit(member);
    }
  };
  visit(patch);
  return editor.hasEdits ? editor.finish() : patch.bytes;
}
