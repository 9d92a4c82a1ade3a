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
/** DBSIZE includes expired keys until their shard deletes them, which it does ten times a second. */
const PURGE_DELAY_MS = 1000;
const COUNT_ATTEMPTS = 5;
const COUNT_RETRY_MS = 200;

export interface ScannedKey {
  readonly key: Uint8Array;
  readonly revision: number;
  /** Unix milliseconds. */
  readonly expiresAt: number | null;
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

/** Counts the keys in one transaction. Returns null if the cluster refuses, as it may for this user. */
async function countAtOnce({ databases, prefix, call }: CheckedKeys): Promise<number | null> {
  const pattern = Buffer.from(`${prefix.replace(/[\\*?[\]]/g, '\\$&')}*`);
  const commands = databases.map(
    (database): Command =>
      prefix === ''
        ? { name: 'dbsize', database, args: [] }
        : { name: 'keys', database, args: [pattern] },
  );
  const { name, args } = encodeExec({ watched: [], commands }, 0);
  try {
    const replies = await call<(number | Buffer[] | Error)[]>(name, ...(args as Buffer[]));
    if (replies.some((reply) => reply instanceof Error)) return null;
    return replies.reduce(
      (sum: number, reply) => sum + (Array.isArray(reply) ? reply.length : Number(reply)),
      0,
    );
  } catch (error) {
    if (error instanceof RkvError && error.code !== 'UNREACHABLE') return null;
    throw error;
  }
}

export class RevisionCheck {
  readonly #keys: CheckedKeys;
  readonly #first = new ScanDigest();
  readonly #second = new ScanDigest();

  constructor(keys: CheckedKeys) {
    this.#keys = keys;
  }

  /** Takes a page of the first scan. Its values must not have been read before it. */
  add(database: number, keys: readonly ScannedKey[]): void {
    this.#first.add(database, keys);
  }

  /** Call once, after reading the last value. Scans the keys again. */
  async mayHaveChanged(): Promise<boolean> {
    if (await this.#mayHaveUnseenKeys()) return true;
    for (const database of this.#keys.databases)
      for await (const keys of this.#keys.scan(database)) this.#second.add(database, keys);
    const now = await this.#keys.now();
    return (await this.#first.aliveAt(now)).sum !== (await this.#second.aliveAt(now)).sum;
  }

  close(): void {
    this.#first.close();
    this.#second.close();
  }

  /** Finds a key that both scans would miss, because it keeps moving to names that they have passed. */
  async #mayHaveUnseenKeys(): Promise<boolean> {
    for (let attempt = 0; attempt < COUNT_ATTEMPTS; attempt++) {
      if (attempt > 0) await setTimeout(COUNT_RETRY_MS);
      const { count: seen } = await this.#first.aliveAt((await this.#keys.now()) - PURGE_DELAY_MS);
      const isCountable = this.#keys.prefix === '' || seen <= MAX_LISTED_KEYS;
      const count = isCountable ? await countAtOnce(this.#keys) : null;
      if (count === null) return !(await this.#keys.isIdle());
      if (count <= seen) return false;
    }
    return true;
  }
}
