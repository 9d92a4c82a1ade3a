/** Decides whether a user's grants cover an access. Every API and Lua share this check. */

import { partitionPoint } from '../../common/binary-search.js';
import { asBuffer, type ByteKey, fromByteKey, toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { literalPrefix, newStepBudget, reusableGlob, type StepBudget } from '../../common/glob.js';
import { prefixEnd } from '../../common/key-range.js';
import type { Grants, Right } from '../../common/users.js';
import type { Access } from './access.js';

const SHOWN_NAME_BYTES = 128;
/** Literal or escaped characters, followed by one star. */
const PREFIX_PATTERN = /^(?:[^*?[\\]|\\.)*\*$/s;

const quote = (name: Uint8Array): string =>
  `'${asBuffer(name)
    .toString('latin1', 0, SHOWN_NAME_BYTES)
    .replace(/[^ -~]/g, '?')}'`;

class PatternSet {
  readonly matchesAll: boolean;
  readonly #patterns: ReadonlySet<ByteKey>;
  /** Sorted. None starts with another, so their ranges are disjoint. */
  readonly #prefixes: ByteKey[] = [];
  readonly #globs: readonly ReturnType<typeof reusableGlob>[];

  constructor(patterns: readonly string[]) {
    const isPrefix = (pattern: Buffer) => PREFIX_PATTERN.test(toByteKey(pattern));
    this.matchesAll = patterns.includes('*');
    const all = patterns.map((pattern) => Buffer.from(pattern));
    this.#patterns = new Set(all.map((pattern) => toByteKey(pattern)));
    const prefixes = all.filter(isPrefix).map((pattern) => toByteKey(literalPrefix(pattern)));
    for (const prefix of prefixes.sort()) {
      const last = this.#prefixes.at(-1);
      if (last === undefined || !prefix.startsWith(last)) this.#prefixes.push(prefix);
    }
    this.#globs = all.filter((pattern) => !isPrefix(pattern)).map(reusableGlob);
  }

  matches(name: Uint8Array, budget: StepBudget): boolean {
    const text = toByteKey(name);
    const prefix = this.#lastPrefixUpTo(text);
    return (
      (prefix !== undefined && text.startsWith(prefix)) ||
      this.#globs.some((matches) => matches(text, budget))
    );
  }

  /** Whether a single `prefix*` pattern matches every possible name in the range. */
  coversRange(from: Uint8Array, to: Uint8Array | null): boolean {
    const prefix = this.#lastPrefixUpTo(toByteKey(from));
    if (prefix === undefined) return false;
    const end = prefixEnd(fromByteKey(prefix));
    return end === null || (to !== null && Buffer.compare(to, end) <= 0);
  }

  coversPattern(pattern: Uint8Array): boolean {
    const prefix = literalPrefix(pattern);
    return this.#patterns.has(toByteKey(pattern)) || this.coversRange(prefix, prefixEnd(prefix));
  }

  #lastPrefixUpTo(name: ByteKey): ByteKey | undefined {
    const prefixes = this.#prefixes;
    return prefixes[partitionPoint(prefixes.length, (i) => (prefixes[i] as ByteKey) <= name) - 1];
  }
}

export class Permissions {
  /** Whether every access is allowed, so that callers can skip the check. */
  readonly isUnrestricted: boolean;
  /** The form that travels with a script to the node that runs it. */
  readonly encoded: Buffer;
  readonly #rights: readonly Right[];
  readonly #patterns: Record<'read' | 'write' | 'subscribe' | 'publish', PatternSet>;

  constructor({ rights, readKeys, writeKeys, channels }: Grants) {
    const granted = (right: Right, patterns: readonly string[]) =>
      new PatternSet(rights.includes(right) ? patterns : []);
    this.#rights = rights;
    this.#patterns = {
      read: granted('read', readKeys),
      write: granted('write', writeKeys),
      subscribe: granted('read', channels),
      publish: granted('write', channels),
    };
    this.isUnrestricted =
      rights.includes('admin') && Object.values(this.#patterns).every((set) => set.matchesAll);
    this.encoded = Buffer.from(JSON.stringify({ rights, readKeys, writeKeys, channels }));
  }

  /**
   * Describes the first access that is not allowed, to follow "no permission to".
   *
   * @returns Null if all are allowed.
   */
  findDenied(accesses: readonly Access[], budget = newStepBudget()): string | null {
    try {
      const denied = accesses.find((access) => !this.#allows(access, budget));
      return denied === undefined ? null : describe(denied);
    } catch (error) {
      if (error instanceof RkvError)
        return 'use keys that take this long to match against its patterns';
      throw error;
    }
  }

  #allows(access: Access, budget: StepBudget): boolean {
    const patterns = this.#patterns;
    switch (access.kind) {
      case 'scan':
        return patterns.read.coversRange(access.from, access.to);
      case 'subscribe-pattern':
        return patterns.subscribe.coversPattern(access.name);
      case 'write-all':
        return patterns.write.matchesAll;
      case 'script':
      case 'log-entry':
        return this.#rights.length > 0;
      case 'idempotency-key':
        return this.#rights.includes('write');
      case 'admin':
        return this.#rights.includes('admin');
      case 'unknown':
        return this.isUnrestricted;
      default:
        return patterns[access.kind].matches(access.name, budget);
    }
  }
}

function describe(access: Access): string {
  switch (access.kind) {
    case 'read':
    case 'write':
      return `${access.kind} the key ${quote(access.name)}`;
    case 'publish':
    case 'subscribe':
      return `${access.kind} to the channel ${quote(access.name)}`;
    case 'subscribe-pattern':
      return `subscribe to every channel that matches ${quote(access.name)}`;
    case 'scan':
      return 'read every key in this range (use a prefix that the user may read)';
    case 'write-all':
      return 'write every key';
    case 'script':
      return 'use scripts';
    case 'log-entry':
      return 'run transactions or write commands';
    case 'idempotency-key':
      return 'use an idempotency key, which needs the write right';
    case 'admin':
      return `run ${access.action}, which needs the admin right`;
    case 'unknown':
      return `run ${access.action} with these arguments (check its syntax)`;
  }
}
