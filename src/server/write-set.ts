/**
 * What requests may write, as far as that is known before they run.
 *
 * Scopes nest: the keyspace, what one user writes, a hash tag's slot or a key prefix, a key. A request
 * takes the scopes in which it may write any key (an exclusive lock), and enters those that contain its
 * keys (an intention lock). Two requests overlap if one takes a scope that the other takes or enters.
 * Databases are not told apart, which covers SELECT, MOVE and COPY.
 *
 * @see Gray et al., "Granularity of Locks and Degrees of Consistency in a Shared Data Base"
 */

import { DEFAULT_USER } from '../api/users.js';
import { toByteKey } from '../common/bytes.js';
import { mapKey } from '../common/map-key.js';
import {
  type CommandRequest,
  commandsOf,
  membersOf,
  type Request,
  type SingleRequest,
} from '../kv/request.js';
import { keySlot } from '../shard/slot.js';

/** Listing keys is not time-sliced. If one command or transaction has more, they count as unknown. */
const MAX_KEYS = 16 * 1024;
const OPENING_BRACE = 0x7b;
/** How much of a key or an argument, and how many arguments of a script, are searched for prefixes. */
const PREFIX_SEARCH = { bytes: 256, levels: 6, arguments: 32 };

const headOf = (bytes: Uint8Array): string => toByteKey(bytes.subarray(0, PREFIX_SEARCH.bytes));

/** For `bull:mail:7`, returns `bull:` and `bull:mail:`. */
function prefixesOf(key: Uint8Array): string[] {
  const levels = headOf(key)
    .split(':', PREFIX_SEARCH.levels + 1)
    .slice(0, -1);
  return levels.map((_, i) => `${levels.slice(0, i + 1).join(':')}:`);
}

/**
 * Returns the prefixes of a script's key that the script also receives as strings of their own, from
 * which it presumably builds undeclared keys. BullMQ passes `bull:mail:`, alone or inside MessagePack.
 */
function passedPrefixes(key: Uint8Array, args: readonly Uint8Array[]): string[] {
  const heads = args.slice(0, PREFIX_SEARCH.arguments).map(headOf);
  return prefixesOf(key).filter((prefix) =>
    heads.some((head) => {
      const start = head.indexOf(prefix);
      // A longer name would go on with printable ASCII or the first byte of a UTF-8 sequence. In
      // MessagePack, the next string starts with 0xa0 to 0xbf, or 0xd9.
      return start >= 0 && !/[ -~\xc2-\xd8\xda-\xf4]/.test(head.charAt(start + prefix.length));
    }),
  );
}

export class WriteSet {
  /** This set's locks: the name of each scope that it takes, and `within:NAME` for each that it enters. */
  readonly labels = new Set<string>();
  /** Another set overlaps this one if it has any of these labels. */
  readonly conflicts = new Set<string>();
  readonly #userScope: string;
  #keyCount = 0;

  /** @param user - As in `Routed.user`. */
  constructor(user: string = DEFAULT_USER) {
    this.#userScope = `user:${user}`;
  }

  /** Whether adding further requests would block the event loop for too long. */
  get isFull(): boolean {
    return this.#keyCount > MAX_KEYS;
  }

  /** @param request - Null stands for a write to unknown keys. */
  add(request: Request | null): this {
    if (request === null) this.#addUnknownKeys();
    else for (const member of membersOf(request)) this.#addMember(member);
    return this;
  }

  #addMember(member: SingleRequest): void {
    const maxKeyCount = this.#keyCount + MAX_KEYS;
    for (const command of commandsOf(member)) {
      if (!command.isWrite) continue;
      this.#keyCount += command.keyIndexes.length;
      if (this.#keyCount > maxKeyCount) return void this.#addUnknownKeys();
      this.#addCommand(command);
    }
  }

  #addCommand({ spec, args, keyIndexes }: CommandRequest): void {
    const isScripting = spec.group === 'scripting';
    if (isScripting && !spec.hasUndeclaredKeys) this.#take('scripts');
    else if (spec.plan !== undefined) this.#take('keyspace');
    else if (keyIndexes.length === 0) this.#addUnknownKeys();
    else {
      this.#enter('keyspace');
      this.#enter(this.#userScope);
      for (const index of keyIndexes) this.#addKey(args[index] as Uint8Array, isScripting);
      if (isScripting)
        for (const prefix of passedPrefixes(args[keyIndexes[0]!]!, args))
          this.#take(`${this.#userScope}:${prefix}`);
    }
  }

  #addKey(key: Uint8Array, isOfScript: boolean): void {
    const label = mapKey(`key:${toByteKey(key)}`);
    this.labels.add(label);
    this.conflicts.add(label);
    for (const prefix of prefixesOf(key)) this.#enter(`${this.#userScope}:${prefix}`);
    if (!key.includes(OPENING_BRACE)) return;
    // As on Redis Cluster, a script may derive further keys with the hash tag of a declared one.
    if (isOfScript) this.#take(`slot:${keySlot(key)}`);
    else this.#enter(`slot:${keySlot(key)}`);
  }

  /** Not the whole keyspace, or a user could hold up writes to keys that it has no access to. */
  #addUnknownKeys(): void {
    this.#enter('keyspace');
    this.#take(this.#userScope);
  }

  #take(scope: string): void {
    this.labels.add(scope);
    this.conflicts.add(scope).add(`within:${scope}`);
  }

  #enter(scope: string): void {
    this.labels.add(`within:${scope}`);
    this.conflicts.add(scope);
  }
}
