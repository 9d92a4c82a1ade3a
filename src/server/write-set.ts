/**
 * What requests may write, as far as that is known before they run.
 *
 * Scopes nest: the keyspace, what one user writes, a hash tag's slot, a key. As with intention locks, a
 * request takes some scopes whole and is within others. Two requests overlap if one takes a scope that
 * the other takes or is within. Databases are not told apart, which covers SELECT, MOVE and COPY.
 *
 * @see Gray et al., "Granularity of Locks and Degrees of Consistency in a Shared Data Base"
 */

import { toByteKey } from '../common/bytes.js';
import { mapKey } from '../common/map-key.js';
import { type CommandRequest, commandsOf, type Request } from '../kv/request.js';
import { keySlot } from '../shard/slot.js';

/** Listing keys is not time-sliced. Beyond this many, they count as unknown. */
const MAX_KEYS = 16 * 1024;
const OPENING_BRACE = 0x7b;

export class WriteSet {
  /** The labels under which others find this set. */
  readonly labels = new Set<string>();
  /** The labels of the sets that overlap this one. */
  readonly conflicts = new Set<string>();
  readonly #userScope: string;
  #keyCount = 0;

  /** @param user - As in `Routed.user`. */
  constructor(user = '') {
    this.#userScope = `user:${user}`;
  }

  /** @param request - Null stands for writes to unknown keys. */
  add(request: Request | null): this {
    if (request === null) this.#addUnknownKeys();
    else {
      for (const command of commandsOf(request)) {
        if (this.#keyCount > MAX_KEYS) break;
        if (command.isWrite) this.#addCommand(command);
      }
    }
    return this;
  }

  #addCommand({ spec, args, keyIndexes }: CommandRequest): void {
    const isScripting = spec.group === 'scripting';
    this.#keyCount += keyIndexes.length;
    if (isScripting && !spec.hasUndeclaredKeys) this.#take('scripts');
    else if (spec.plan !== undefined) this.#take('keyspace');
    else if (keyIndexes.length === 0 || this.#keyCount > MAX_KEYS) this.#addUnknownKeys();
    else {
      this.#enter('keyspace');
      this.#enter(this.#userScope);
      for (const index of keyIndexes) this.#addKey(args[index] as Uint8Array, isScripting);
    }
  }

  #addKey(key: Uint8Array, isOfScript: boolean): void {
    const label = mapKey(`key:${toByteKey(key)}`);
    this.labels.add(label);
    this.conflicts.add(label);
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
