/** Runs commands through the real transaction code against plain in-memory data. */

import { isArrayReply, type Reply, type SingleResult } from '../../../src/api/reply.js';
import type { Command } from '../../../src/api/request.js';
import { assert, must } from '../../../src/common/assert.js';
import { fromByteKey } from '../../../src/common/bytes.js';
import type { EpochMs } from '../../../src/common/time.js';
import { findSpec } from '../../../src/kv/commands/table.js';
import type { Mutation } from '../../../src/kv/entry/mutation.js';
import { isFlushed } from '../../../src/kv/entry/mutation.js';
import type { TreeWrite } from '../../../src/kv/entry/types.js';
import { BufferedTxn } from '../../../src/kv/execution/buffered-txn.js';
import { type Budget, SHORT_BUDGET } from '../../../src/kv/handler/budget.js';
import { TxnAbortedError } from '../../../src/kv/handler/errors.js';
import { complementHash, keyHash } from '../../../src/kv/handler/scan-cursor.js';
import type {
  Absence,
  ChannelId,
  KeyQuery,
  KeyQueryResult,
  KeyWalk,
  SourceKey,
  TxnSource,
} from '../../../src/kv/handler/source.js';
import { leafBytesFor, toTreeResult } from '../../../src/kv/handler/tree-write.js';
import { STRING } from '../../../src/kv/handler/txn.js';
import { namedKeys, type Request, toRequest } from '../../../src/kv/request.js';
import { fitsArity } from '../../../src/kv/spec/spec.js';
import type { Revision } from '../../../src/shard/ids.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { newTreeId } from '../../../src/storage/store/encoding/keys.js';
import type { KeyRef, TreeRef } from '../../../src/storage/store/types.js';
import type { Page, PageVersion } from '../../../src/storage/tree/page.js';

/** So small that a collection of a few dozen elements has several levels. */
export const TINY_PAGE_BYTES = 64;

/** Like the budget of a long command, with steps in place of time. */
export const longBudget = ({ steps = 2 ** 30, bytes = 2 ** 30 } = {}): Budget => ({
  steps,
  bytes,
  extend() {
    throw new TxnAbortedError('ERR time limit', 'LIMIT');
  },
  onTooManyBytes() {
    throw new TxnAbortedError('ERR memory limit', 'TOO_LARGE');
  },
});

export type Token = string | number | bigint | Uint8Array;

/** Builds a command for database 0. Strings are latin1. */
export const command = (name: string, ...args: Token[]): Command => ({
  name: name.toLowerCase(),
  database: 0,
  args: args.map((arg) => (arg instanceof Uint8Array ? arg : Buffer.from(String(arg), 'latin1'))),
});

export const commandKeys = (each: Command): Uint8Array[] =>
  Array.from(namedKeys(toRequest(each)), ({ key }) => key);

/** Simplifies a reply for assertions: latin1 strings, flat arrays, and `-text` for an error. */
export function plain(reply: Reply): unknown {
  if (typeof reply !== 'object' || reply === null) return reply;
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString('latin1');
  if (isArrayReply(reply)) return reply.map(plain);
  if (reply.kind === 'error') return `-${reply.text}`;
  if (reply.kind === 'double') return reply.value;
  return reply.kind === 'null-array' ? null : reply.items.map(plain);
}

interface MemoryKey extends SourceKey {
  readonly value: Uint8Array;
}

function isCallable({ name, args }: Command): boolean {
  const spec = findSpec(name);
  return spec !== undefined && fitsArity(spec, args);
}

const keyId = ({ database, key }: KeyRef): string => `${database}:${key}`;

const NEVER = Infinity as EpochMs;

/** @param sorted - The keys of the query's range. */
function walkKeys(
  sorted: readonly string[],
  { bucket, after, hash, limit }: KeyWalk,
): KeyQueryResult {
  const rest = sorted
    .map((key) => ({ key, bucket: keyBucket(fromByteKey(key)) }))
    .filter(
      (each) =>
        each.bucket > bucket || (each.bucket === bucket && (after === null || each.key > after)),
    )
    .sort((a, b) => a.bucket - b.bucket)
    .map(({ key }) => key);
  const indexOf = (wanted: number) => rest.findIndex((key) => keyHash(fromByteKey(key)) === wanted);
  const start = hash === 0 ? 0 : Math.max(indexOf(complementHash(hash)), indexOf(hash) + 1);
  return { keys: rest.slice(start, start + limit), hasMore: start + limit < rest.length };
}

export class MemoryKeyspace implements TxnSource {
  now = 1_800_000_000_000 as EpochMs;
  wallOffsetMs = 0;
  keyspaceEvents = 0;
  clusterVersion = Infinity;
  budget = SHORT_BUDGET;
  revision = 1 as Revision;
  readonly pageBytes: number;
  /** Number of pages that the last command read. */
  pagesRead = 0;
  /** Number of pages that the last command wrote or deleted. */
  pagesWritten = 0;
  /** The execution budget that the last command used. */
  steps = 0;
  /** The writes of the last command. */
  mutations: readonly Mutation[] = [];
  /** The queries for keys that the last command made. */
  queries: KeyQuery[] = [];
  /** The channels whose receivers were counted. Each has as many as its ID has characters. */
  readonly countedChannels: ChannelId[] = [];
  readonly #keys = new Map<string, MemoryKey>();
  readonly #deletionRevisions = new Map<string, number>();
  /** By tree ID and page ID. */
  readonly #trees = new Map<string, Map<number, Page>>();
  #seed = 0;

  constructor(pageBytes = TINY_PAGE_BYTES) {
    this.pageBytes = pageBytes;
  }

  /** Runs a command and returns its `plain` reply. */
  run(name: string, ...args: Token[]): unknown {
    return plain(this.execute(command(name, ...args)));
  }

  execute(request: Command | Request): Reply {
    return this.resultOf(request).reply;
  }

  /** For a group, returns the members' replies as the router does. */
  resultOf(request: Command | Request): SingleResult {
    if ('kind' in request && request.kind === 'group') {
      const results = request.members.map((member) => this.resultOf(member));
      return {
        reply: results.map(({ reply }) => reply),
        messages: results.flatMap(({ messages }) => messages ?? []),
      };
    }
    this.queries = [];
    this.pagesRead = 0;
    this.pagesWritten = 0;
    const txn = new BufferedTxn(this, this.#seed++, this.budget);
    // `call` reports a bad name or arity as a reply, as it does to a script.
    const result =
      'kind' in request
        ? txn.run(request)
        : isCallable(request)
          ? txn.run(toRequest(request))
          : { reply: txn.call(request) };
    this.mutations = txn.mutations;
    this.steps = txn.steps;
    const { pagesRead } = this;
    for (const id of txn.flushes.length > 0 ? [...this.#keys.keys()] : []) {
      if (!isFlushed(txn.flushes, Number.parseInt(id, 10))) continue;
      this.#keys.delete(id);
      this.#deletionRevisions.set(id, this.revision);
    }
    const results = txn.mutations.map(
      (mutation, i) => [mutation.ref, this.#build(mutation, i)] as const,
    );
    this.pagesRead = pagesRead;
    for (const [ref, key] of results) {
      if (key === null) {
        this.#keys.delete(keyId(ref));
        this.#deletionRevisions.set(keyId(ref), this.revision);
      } else this.#keys.set(keyId(ref), key);
    }
    if (results.length + txn.flushes.length > 0) this.revision++;
    return result;
  }

  /** The live keys of database 0, in byte order. */
  keys(): string[] {
    return [...this.#keys]
      .filter(([id, { expiresAt }]) => id.startsWith('0:') && (expiresAt ?? Infinity) > this.now)
      .map(([id]) => id.slice(2))
      .sort();
  }

  advance(ms: number): void {
    this.now = (this.now + ms) as EpochMs;
  }

  isExpired(expiresAt: EpochMs): boolean {
    return expiresAt <= this.now;
  }

  meta(ref: KeyRef): MemoryKey | null {
    return this.#keys.get(keyId(ref)) ?? null;
  }

  value(ref: KeyRef): Uint8Array {
    return must(this.meta(ref), 'key').value;
  }

  absence(ref: KeyRef): Absence {
    return { since: this.#deletionRevisions.get(keyId(ref)) ?? 0, asOf: this.revision - 1 };
  }

  page(tree: TreeRef, { id, version }: PageVersion): Page {
    this.pagesRead++;
    const page = must(this.#trees.get(tree.id)?.get(id), 'page');
    assert(page.version === version, 'a page must have the version that its parent names');
    return page;
  }

  countReceivers(channel: ChannelId): number {
    this.countedChannels.push(channel);
    return channel.length;
  }

  scanKeys(query: KeyQuery): KeyQueryResult {
    const { database, from, to, includesExpired, isCount, walk } = query;
    this.queries.push(query);
    if (query.flush !== undefined) return { keys: [] };
    const prefix = `${database}:`;
    const stored = [...this.#keys].filter(
      ([id]) => id.startsWith(prefix) && id >= prefix + from && (to === null || id < prefix + to),
    );
    if (isCount) return { keys: [], count: stored.length };
    const keys = stored
      .filter(([, { expiresAt }]) => includesExpired || !this.isExpired(expiresAt ?? NEVER))
      .map(([id]) => id.slice(prefix.length))
      .sort();
    return walk === undefined ? { keys } : walkKeys(keys, walk);
  }

  /** Repeats a tree's edits, as a follower does. */
  #build(mutation: Mutation, index: number): MemoryKey | null {
    if (mutation.kind === 'delete') return null;
    const common = { revision: this.revision, expiresAt: mutation.expiresAt };
    if (mutation.kind === 'string') {
      const value = Buffer.from(mutation.value);
      return { ...common, type: STRING, value, size: value.length, tree: null };
    }
    const { type, header } = mutation;
    const base: TreeWrite['base'] =
      mutation.base === null
        ? {
            kind: 'new',
            id: newTreeId(this.revision, index),
            leafBytes: leafBytesFor(type, this.pageBytes),
          }
        : { kind: 'key', ref: mutation.base };
    const { stats, value, change } = toTreeResult(this, { ...mutation, base }, header);
    const pages = this.#trees.get(stats.id) ?? new Map<number, Page>();
    this.#trees.set(stats.id, pages);
    for (const [id, page] of change.pages) {
      if (page === null) pages.delete(id);
      else pages.set(id, page);
    }
    this.pagesWritten += change.pages.size;
    return { ...common, type, value, size: value.length, tree: stats };
  }
}
