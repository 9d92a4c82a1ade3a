/** Decides whether a user's grants cover an access. Every API and Lua share this check. */

import {
  type AclCommand,
  allowsCommand,
  BACKUP,
  CLUSTER_ADMIN,
  toSelectors,
} from '../../api/acl-rules.js';
import { literalPrefix, newStepBudget, reusableGlob, type StepBudget } from '../../api/glob.js';
import { type NameRange, prefixEnd, prefixRange } from '../../api/key-range.js';
import type { Grants } from '../../api/users.js';
import { partitionPoint } from '../../common/binary-search.js';
import { asBuffer, type ByteKey, toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { ITEMS_PER_STEP, runToEnd, type Steps } from '../../common/steps.js';
import type { Access } from '../spec/access.js';
import { REDIS } from './categories.js';

const SHOWN_NAME_BYTES = 128;
/** Literal or escaped characters, followed by one star. */
const PREFIX_PATTERN = /^(?:[^*?[\\]|\\.)*\*$/s;

const printable = (name: Uint8Array): string =>
  asBuffer(name)
    .toString('latin1', 0, SHOWN_NAME_BYTES)
    .replace(/[^ -~]/g, '?');

class PatternSet {
  readonly matchesAll: boolean;
  readonly isEmpty: boolean;
  readonly #patterns: ReadonlySet<ByteKey>;
  /** Sorted. None starts with another, so their ranges are disjoint. */
  readonly #prefixes: ByteKey[] = [];
  readonly #globs: readonly ReturnType<typeof reusableGlob>[];

  constructor(patterns: readonly string[]) {
    const isPrefix = (pattern: Buffer) => PREFIX_PATTERN.test(toByteKey(pattern));
    this.matchesAll = patterns.includes('*');
    this.isEmpty = patterns.length === 0;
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

  /** Returns the range of the `prefix*` pattern that matches every possible name in this range, if any. */
  findCover({ from, to }: NameRange): NameRange | null {
    const prefix = this.#lastPrefixUpTo(from);
    if (prefix === undefined) return null;
    const cover = prefixRange(prefix);
    return cover.to === null || (to !== null && to <= cover.to) ? cover : null;
  }

  coversRange(from: Uint8Array, to: Uint8Array | null): boolean {
    return this.findCover({ from: toByteKey(from), to: to && toByteKey(to) }) !== null;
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

/** A user's own permissions, or one of its selectors. */
class Selector {
  readonly isUnrestricted: boolean;
  readonly read: PatternSet;
  readonly #rules: readonly string[];
  readonly #write: PatternSet;
  readonly #channels: PatternSet;
  /** Whether each command is allowed with any first argument. */
  readonly #verdicts = new Map<string, boolean>();

  constructor({ rights, readKeys, writeKeys, channels }: Grants) {
    this.#rules = rights;
    this.read = new PatternSet(readKeys);
    this.#write = new PatternSet(writeKeys);
    this.#channels = new PatternSet(channels);
    this.isUnrestricted =
      rights.every((rule) => rule.startsWith('+')) &&
      [this.read, this.#write, this.#channels].every((set) => set.matchesAll);
  }

  mayRun(command: AclCommand, firstArg: Uint8Array | undefined): boolean {
    let verdict = this.#verdicts.get(command.name);
    if (verdict === undefined) {
      verdict = allowsCommand(this.#rules, command);
      this.#verdicts.set(command.name, verdict);
    }
    if (verdict || firstArg === undefined || firstArg.length > SHOWN_NAME_BYTES) return verdict;
    return allowsCommand(this.#rules, command, asBuffer(firstArg).toString().toLowerCase());
  }

  /** Whether it allows the command with some first argument, and writing to some key. */
  mayWriteWith(command: AclCommand): boolean {
    const allowsArgument = (rule: string): boolean => rule.startsWith(`+${command.name}|`);
    return (
      !this.#write.isEmpty && (this.mayRun(command, undefined) || this.#rules.some(allowsArgument))
    );
  }

  allows(access: Access, budget: StepBudget): boolean {
    switch (access.kind) {
      case 'run':
        return access.commands.every((command) => this.mayRun(command, access.firstArg));
      case 'read':
        return this.read.matches(access.name, budget);
      case 'write':
        return this.#write.matches(access.name, budget);
      case 'publish':
      case 'subscribe':
        return this.#channels.matches(access.name, budget);
      case 'scan':
        return this.read.coversRange(access.from, access.to);
      case 'subscribe-pattern':
        return this.#channels.coversPattern(access.name);
      case 'write-prefix':
        return this.#write.coversRange(access.name, prefixEnd(access.name));
      case 'write-all':
        return this.#write.matchesAll;
      case 'unknown':
        return this.read.matchesAll && this.#write.matchesAll;
    }
  }
}

/** Why an access is not allowed. `reason` and `object` are as in ACL LOG. */
export interface Denial {
  readonly reason: 'command' | 'key' | 'channel';
  /** The start of the command, key or channel name. */
  readonly object: string;
  /** Follows "no permission to". */
  readonly action: string;
}

/** Redis's text for a denial. Only ACL DRYRUN is verbose, and names the key or channel. */
export function denialText(user: string, { reason, object }: Denial, isVerbose = false): string {
  if (reason === 'command') return `User ${user} has no permissions to run the '${object}' command`;
  return isVerbose
    ? `User ${user} has no permissions to access the '${object}' ${reason}`
    : `No permissions to access a ${reason}`;
}

export class Permissions {
  /** Whether every access is allowed, so that callers can skip the check. */
  readonly isUnrestricted: boolean;
  /** The form that travels with a script to the node that runs it. */
  readonly encoded: Buffer;
  readonly #selectors: readonly Selector[];

  constructor(grants: Grants) {
    const { rights, readKeys, writeKeys, channels } = grants;
    this.#selectors = toSelectors(grants).map((selector) => new Selector(selector));
    this.isUnrestricted = this.#selectors.some(({ isUnrestricted }) => isUnrestricted);
    this.encoded = Buffer.from(JSON.stringify({ rights, readKeys, writeKeys, channels }));
  }

  /** False for a read-only user, which is one that may not run SET. */
  get mayWrite(): boolean {
    return this.#selectors.some((selector) => selector.mayRun(REDIS.set, undefined));
  }

  /** Whether some arguments would let the user write with a command that is checked as all of these. */
  mayWriteWith(commands: readonly AclCommand[]): boolean {
    return this.#selectors.some((selector) =>
      commands.every((each) => selector.mayWriteWith(each)),
    );
  }

  /** Returns the range of a read pattern that covers this range, or else the range itself. */
  widen(range: NameRange): NameRange {
    return this.#selectors.map(({ read }) => read.findCover(range)).find(Boolean) ?? range;
  }

  /** Returns the first denial, or null if all accesses are allowed. */
  findDenied(accesses: Iterable<Access>, budget = newStepBudget()): Denial | null {
    return runToEnd(this.findDeniedInSteps(accesses, budget));
  }

  *findDeniedInSteps(accesses: Iterable<Access>, budget = newStepBudget()): Steps<Denial | null> {
    // The selectors that allow the current command and its accesses so far.
    let candidates = this.#selectors;
    let count = 0;
    for (const access of accesses) {
      if (access.kind === 'run') candidates = this.#selectors;
      try {
        candidates = candidates.filter((selector) => selector.allows(access, budget));
      } catch (error) {
        if (!(error instanceof RkvError)) throw error;
        const action = 'use keys that take this long to match against its patterns';
        return { ...this.#describe(access), action };
      }
      if (candidates.length === 0) return this.#describe(access);
      if (++count % ITEMS_PER_STEP === 0) yield;
    }
    return null;
  }

  #describe(access: Access): Denial {
    const { kind } = access;
    const object = 'name' in access ? printable(access.name) : '*';
    const denial = (reason: Denial['reason'], action: string) => ({ reason, object, action });
    switch (kind) {
      case 'run': {
        const root = this.#selectors[0] as Selector;
        const { name } = access.commands.find((each) => !root.mayRun(each, access.firstArg))!;
        const right = { [CLUSTER_ADMIN.name]: 'admin', [BACKUP.name]: 'backup' }[name];
        const hint = right ? `, which needs the ${right} right` : '';
        return { reason: 'command', object: name, action: `run the '${name}' command${hint}` };
      }
      case 'read':
      case 'write':
        return denial('key', `${kind} the key '${object}'`);
      case 'publish':
      case 'subscribe':
        return denial('channel', `${kind} to the channel '${object}'`);
      case 'subscribe-pattern':
        return denial('channel', `subscribe to every channel that matches '${object}'`);
      case 'scan':
        return denial('key', 'read every key in this range (use a prefix that the user may read)');
      case 'write-prefix':
        return denial('key', `write every key that starts with '${object}'`);
      case 'write-all':
        return denial('key', 'write every key');
      case 'unknown':
        return denial('key', `run ${access.action} with these arguments (check its syntax)`);
    }
  }
}
