/**
 * Shows that the keys of an rkv cluster did not change while they were read one by one.
 *
 * @see docs/internals/export.md, "The check by revisions"
 */

import { hash } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import type { Command } from '../../api/request.js';
import { RkvError } from '../../common/errors.js';
import { encodeExec } from '../../kv/commands/transaction.js';
import { SeekableFile } from './seekable-file.js';
import type { Call } from './source-key.js';

/** An expiry time and a hash. It divides the size of a `SeekableFile`'s blocks. */
const ENTRY_BYTES = 16;
/** KEYS delays the writes to its prefix, and returns all names in one reply. */
const MAX_LISTED_KEYS = 100_000;
/** The count also looks up the keys that expire this close to it, which covers the second scan. */
const EXPIRY_WINDOW_MS = 60_000;
const MAX_CONFIRMED_KEYS = 10_000;
/** DBSIZE includes expired keys until their shard deletes them, which it does ten times a second. */
const COUNT_ATTEMPTS = 5;
const COUNT_RETRY_MS = 200;

export interface ScannedKey {
  readonly key: Uint8Array;
  readonly revision: number;
  /** Unix milliseconds. */
  readonly expiresAt: number | null;
}

interface ExpiringKey {
  readonly database: number;
  readonly key: Uint8Array;
  readonly expiresAt: number;
}

/** The selected keys of a cluster, reached through either its own protocol or its Redis port. */
export interface CheckedKeys {
  readonly databases: readonly number[];
  readonly prefix: string;
  readonly call: Call;
  /** Yields pages of a database's keys with the prefix, each key once. */
  scan(database: number): AsyncIterable<readonly ScannedKey[]>;
  /** Returns the cluster's time in Unix milliseconds. */
  now(): Promise<number> | number;
  /** Whether the cluster is known to have taken no write at all since before the first scan. */
  isIdle(): Promise<boolean> | boolean;
}

/** The keys and revisions that one scan has seen, in any order, in constant memory. */
class ScanDigest {
  #lastingCount = 0;
  #lasting = 0n;
  #expiring: SeekableFile | null = null;

  add(database: number, keys: readonly ScannedKey[]): void {
    for (const { key, revision, expiresAt } of keys) {
      const version = Buffer.concat([Buffer.from(`${database} ${revision} `), key]);
      const entry = hash('sha1', version, 'buffer').subarray(0, ENTRY_BYTES);
      if (expiresAt === null) {
        this.#lasting ^= entry.readBigUInt64LE(8);
        this.#lastingCount++;
      } else {
        entry.writeDoubleLE(expiresAt);
        this.#expiring ??= SeekableFile.temporary();
        this.#expiring.append(entry);
      }
    }
  }

  /** Counts the keys that are still alive at `now`, and combines their hashes. */
  async aliveAt(now: number): Promise<{ count: number; sum: bigint }> {
    const alive = { count: this.#lastingCount, sum: this.#lasting };
    for await (const block of this.#expiring?.blocks() ?? [])
      for (let at = 0; at < block.length; at += ENTRY_BYTES) {
        if (block.readDoubleLE(at) <= now) continue;
        alive.count++;
        alive.sum ^= block.readBigUInt64LE(at + 8);
      }
    return alive;
  }

  close(): void {
    this.#expiring?.close();
  }
}

/** The keys at one moment between the two scans. */
interface Tally {
  readonly count: number;
  /** Whether the count leaves out expired keys that are still stored. */
  readonly isExact: boolean;
  /** The expiry times of keys from the first scan that were there, and may not live until the second. */
  readonly confirmedExpiries: readonly number[];
}

/**
 * Counts the keys in one transaction. Returns null if the cluster refuses, as it may for this user.
 *
 * @param isExact - Uses KEYS instead of DBSIZE.
 * @param expiring - Keys to look up in the same transaction.
 */
async function countAtOnce(
  { databases, prefix, call }: CheckedKeys,
  isExact: boolean,
  expiring: readonly ExpiringKey[],
): Promise<Tally | null> {
  const pattern = Buffer.from(`${prefix.replace(/[\\*?[\]]/g, '\\$&')}*`);
  const commands = [
    ...expiring.map(
      ({ database, key }): Command => ({ name: 'pexpiretime', database, args: [key] }),
    ),
    ...databases.map(
      (database): Command =>
        isExact
          ? { name: 'keys', database, args: [pattern] }
          : { name: 'dbsize', database, args: [] },
    ),
  ];
  const { name, args } = encodeExec({ watched: [], commands }, 0);
  try {
    const replies = await call<(number | Buffer[] | Error)[]>(name, ...(args as Buffer[]));
    if (replies.some((reply) => reply instanceof Error)) return null;
    const count = replies
      .slice(expiring.length)
      .reduce(
        (sum: number, reply) => sum + (Array.isArray(reply) ? reply.length : Number(reply)),
        0,
      );
    const confirmedExpiries = expiring
      .map(({ expiresAt }) => expiresAt)
      .filter((expiresAt, i) => Number(replies[i]) === expiresAt);
    return { count, isExact, confirmedExpiries };
  } catch (error) {
    if (error instanceof RkvError && error.code !== 'UNREACHABLE') return null;
    throw error;
  }
}

export class RevisionCheck {
  readonly #keys: CheckedKeys;
  readonly #first = new ScanDigest();
  readonly #second = new ScanDigest();
  /** Those of the first scan, up to `MAX_LISTED_KEYS`. */
  readonly #expiring: ExpiringKey[] = [];
  #seenCount = 0;

  constructor(keys: CheckedKeys) {
    this.#keys = keys;
  }

  /** Takes a page of the first scan. Its values must not have been read before it. */
  add(database: number, keys: readonly ScannedKey[]): void {
    this.#first.add(database, keys);
    this.#seenCount += keys.length;
    for (const { key, expiresAt } of keys) {
      if (expiresAt === null || this.#expiring.length === MAX_LISTED_KEYS) continue;
      // A key is a view of its whole page.
      this.#expiring.push({ database, key: Buffer.from(key), expiresAt });
    }
  }

  /**
   * Call once, after reading the last value. Counts the keys, and scans them again.
   *
   * @throws {RkvError} `CONFLICT` if expired keys could account for a count that is too high.
   */
  async mayHaveChanged(): Promise<boolean> {
    const tally = await this.#count();
    if (tally === null && !(await this.#keys.isIdle())) return true;
    for (const database of this.#keys.databases)
      for await (const keys of this.#keys.scan(database)) this.#second.add(database, keys);
    const now = await this.#keys.now();
    if ((await this.#first.aliveAt(now)).sum !== (await this.#second.aliveAt(now)).sum) return true;
    if (tally === null || (await this.#isExplained(tally, now))) return false;
    if (tally.isExact || tally.count > this.#seenCount) return true;
    throw new RkvError('CONFLICT', 'keys expired during the copy, so changes cannot be ruled out', {
      hint: 'run rkv export as a user with the right backup, or add --allow-changes',
    });
  }

  close(): void {
    this.#first.close();
    this.#second.close();
  }

  /**
   * Whether the first scan has seen every counted key. One that is alive at `now` is confirmed by the
   * second scan. One that has expired by then counts only if the transaction has confirmed it.
   */
  async #isExplained({ count, confirmedExpiries }: Tally, now: number): Promise<boolean> {
    const expired = confirmedExpiries.filter((expiresAt) => expiresAt <= now);
    return count <= (await this.#first.aliveAt(now)).count + expired.length;
  }

  /** Finds a key that both scans would miss, because it keeps moving to names that they have passed. */
  async #count(): Promise<Tally | null> {
    const keys = this.#keys;
    const isListable = this.#seenCount <= MAX_LISTED_KEYS;
    const count = async (isExact: boolean): Promise<Tally | null> => {
      const now = await keys.now();
      const soon = this.#expiring
        .filter(({ expiresAt }) => Math.abs(expiresAt - now) <= EXPIRY_WINDOW_MS)
        .sort((a, b) => Math.abs(a.expiresAt - now) - Math.abs(b.expiresAt - now));
      return countAtOnce(keys, isExact, soon.slice(0, MAX_CONFIRMED_KEYS));
    };
    if (keys.prefix !== '') return isListable ? count(true) : null;
    for (let attempt = 1; ; attempt++) {
      const tally = await count(false);
      if (tally === null || (await this.#isExplained(tally, await keys.now()))) return tally;
      const exact = isListable ? await count(true) : null;
      if (exact !== null || attempt === COUNT_ATTEMPTS) return exact ?? tally;
      await setTimeout(COUNT_RETRY_MS);
    }
  }
}
