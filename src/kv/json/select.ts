/** Evaluates a parsed path against a document. */

import { MAX_VALUE_BYTES } from '../../api/limits.js';
import { type ByteKey, fromByteKey, toByteKey } from '../../common/bytes.js';
import { CommandError } from '../handler/errors.js';
import { JsonNode, NODE_STEPS } from './node.js';
import type { Condition, JsonPath, Operand, Operator, Segment, Selector } from './path.js';
import { compileRegex, type RegexMatcher } from './regex.js';

/** No document has more values, so only a path that selects values repeatedly can exceed this. */
const MAX_MATCHES = MAX_VALUE_BYTES / 2;
const TOO_MANY_MATCHES = new CommandError(
  `ERR JSON path exceeds the limit of ${MAX_MATCHES} matches`,
  'LIMIT',
);

/**
 * Returns the values that a path matches, in RedisJSON's order. A value can occur repeatedly, as
 * with `$[0,0]`. Charges the meter of `root`.
 *
 * @throws {CommandError} If there are too many matches, or a regular expression is too long.
 */
export function select(path: JsonPath, root: JsonNode): JsonNode[] {
  return new PathEvaluator(root).follow(path.segments, root);
}

/**
 * Finds where to create the member that a path without matches names.
 *
 * @returns The object and the member's UTF-8 name, or null unless the path is static, ends in a
 *   name, and leads through an existing object.
 */
export function selectNewMember(
  path: JsonPath,
  root: JsonNode,
): { object: JsonNode; name: Uint8Array } | null {
  const last = path.segments.at(-1)?.selector;
  if (!path.isStatic || last?.kind !== 'names') return null;
  const [object] = new PathEvaluator(root).follow(path.segments.slice(0, -1), root);
  if (object?.type !== 'object') return null;
  return { object, name: fromByteKey(JSON.parse(last.names[0]!)) };
}

class PathEvaluator {
  readonly #root: JsonNode;
  /** The values of operands that do not depend on `@`. */
  #constants: Map<Operand, JsonNode[]> | undefined;
  #regexes: Map<ByteKey, RegexMatcher> | undefined;

  constructor(root: JsonNode) {
    this.#root = root;
  }

  follow(segments: readonly Segment[], start: JsonNode): JsonNode[] {
    let nodes = [start];
    for (const { selector, isRecursive } of segments) {
      const matches: JsonNode[] = [];
      for (const top of nodes) {
        let node: JsonNode | null = top;
        while (node) {
          this.#applySelector(selector, node, matches);
          if (matches.length > MAX_MATCHES) throw TOO_MANY_MATCHES;
          node = isRecursive ? nextInPreorder(node, top) : null;
        }
      }
      nodes = matches;
      if (nodes.length === 0) break;
    }
    return nodes;
  }

  /** Appends the selected children of `node` to `matches`. */
  #applySelector(selector: Selector, node: JsonNode, matches: JsonNode[]): void {
    switch (selector.kind) {
      case 'wildcard':
      case 'filter':
        for (let child = node.firstChild(); child; child = child.nextSibling())
          if (selector.kind === 'wildcard' || this.#holds(selector.condition, child))
            matches.push(child);
        return;
      case 'names': {
        if (node.type !== 'object') return;
        const members = selector.names.length > 1 ? node.members() : null;
        for (const name of selector.names) {
          node.meter.charge(NODE_STEPS + name.length);
          const member = members ? members.get(name) : node.member(name);
          if (member) matches.push(member);
        }
        return;
      }
      case 'indexes': {
        if (node.type !== 'array') return;
        // A negative index depends on the length, and so needs every element.
        const needed = selector.indexes.reduce(
          (most, i) => Math.max(most, i < 0 ? Infinity : i + 1),
          0,
        );
        const elements = selector.indexes.length > 1 ? node.children(needed) : null;
        for (const index of selector.indexes) {
          node.meter.charge(NODE_STEPS);
          const position = resolveIndex(index, () => elements?.length ?? node.count());
          const element = elements ? elements[position] : node.element(position);
          if (element) matches.push(element);
        }
        return;
      }
      case 'slice': {
        if (node.type !== 'array') return;
        const start = resolveIndex(selector.start, () => node.count());
        const end = resolveIndex(selector.end, () => node.count());
        let element = node.element(start);
        for (let index = start; element && index < end; index++) {
          if ((index - start) % selector.step === 0) matches.push(element);
          element = element.nextSibling();
        }
      }
    }
  }

  #holds(condition: Condition, current: JsonNode): boolean {
    current.meter.charge(NODE_STEPS);
    switch (condition.kind) {
      case 'or':
        return condition.conditions.some((each) => this.#holds(each, current));
      case 'and':
        return condition.conditions.every((each) => this.#holds(each, current));
      case 'not':
        return !this.#holds(condition.condition, current);
      case 'exists':
        return this.#values(condition.operand, current).length > 0;
      case 'comparison': {
        const { operator } = condition;
        const lefts = this.#values(condition.left, current);
        const rights = this.#values(condition.right, current);
        // Only comparisons are charged, so the loop must not run without making any.
        if (rights.length === 0) return false;
        return lefts.some((left) => rights.some((right) => this.#compare(left, operator, right)));
      }
    }
  }

  #values(operand: Operand, current: JsonNode): JsonNode[] {
    if (operand.kind === 'relative') return this.follow(operand.segments, current);
    this.#constants ??= new Map();
    let values = this.#constants.get(operand);
    if (values === undefined) {
      values =
        operand.kind === 'literal'
          ? [JsonNode.root(operand.text, current.meter)]
          : this.follow(operand.segments, this.#root);
      this.#constants.set(operand, values);
    }
    return values;
  }

  #compare(left: JsonNode, operator: Operator, right: JsonNode): boolean {
    left.meter.charge(NODE_STEPS);
    switch (operator) {
      case '==':
        return areEqual(left, right);
      case '<':
        return order(left, right) < 0;
      case '<=':
        return order(left, right) <= 0;
      case '>':
        return order(left, right) > 0;
      case '>=':
        return order(left, right) >= 0;
      case '=~':
        return left.type === 'string' && right.type === 'string' && this.#testRegex(left, right);
    }
  }

  #testRegex(subject: JsonNode, pattern: JsonNode): boolean {
    const source = pattern.string();
    pattern.meter.charge(source.length);
    const key = toByteKey(source);
    this.#regexes ??= new Map();
    const matcher = this.#regexes.get(key) ?? compileRegex(source, pattern.meter);
    this.#regexes.set(key, matcher);
    return matcher(subject.string());
  }
}

/** The node after `node` in a depth-first traversal of `top`, or null at the end. */
function nextInPreorder(node: JsonNode, top: JsonNode): JsonNode | null {
  let next = node.firstChild();
  for (let finished = node; next === null && finished !== top; finished = finished.parent!)
    next = finished.nextSibling();
  return next;
}

/** A negative index counts from the end. As in RedisJSON, it stops at the first element. */
const resolveIndex = (index: number, count: () => number): number =>
  index < 0 ? Math.max(0, index + count()) : index;

const isNumeric = ({ type }: JsonNode): boolean => type === 'integer' || type === 'number';

/** Filters compare numbers by value, so 1 equals 1.0. */
const areEqual = (left: JsonNode, right: JsonNode): boolean =>
  isNumeric(left) ? order(left, right) === 0 : left.equals(right);

/** Returns a negative number, zero or a positive number, or NaN if the values have no order. */
function order(left: JsonNode, right: JsonNode): number {
  if (isNumeric(left) && isNumeric(right)) {
    const a = left.number();
    const b = right.number();
    return Number(a > b) - Number(a < b);
  }
  if (left.type !== right.type) return Number.NaN;
  if (left.type === 'string') return left.string().compare(right.string());
  if (left.type === 'boolean') return Number(left.boolean()) - Number(right.boolean());
  return left.type === 'null' ? 0 : Number.NaN;
}
