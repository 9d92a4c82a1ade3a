/** The clients of a search seed: they write documents, query them, and create, change and drop indexes. */

import type { ReadMode } from '../../../src/api/request.js';
import type { Argument } from '../../redis/support/encode-command.js';
import type { Plain } from '../../redis/support/resp-client.js';
import type { Cluster } from '../cluster.js';
import { answerOf, isError, type Searches } from '../invariants/searches.js';
import { type SearchesAfterWrites, TWIN } from '../invariants/searches-after-writes.js';
import { randomAggregation } from '../search/aggregations.js';
import { type Command, SearchClient } from '../search/client.js';
import {
  ADDED,
  createCommand,
  EVERYTHING,
  encodeVector,
  HAS_ADDED,
  type Index,
  randomFields,
  randomFilter,
  randomSearch,
  type Search,
  searchAll,
  TAGS,
  VALUES,
} from '../search/model.js';
import type { Rng } from '../world/rng.js';

const COUNTERS: Index = { on: 'HASH', prefixes: ['count:'] };
/** Only FLUSHDB drops these. No index covers the keys that start with `other:`. */
const STABLE_INDEXES = new Map<string, Index>([
  ['hashes', { on: 'HASH', prefixes: ['a:', 'b:'] }],
  ['documents', { on: 'JSON', prefixes: ['a:', 'b:'] }],
  ['counters', COUNTERS],
]);
/** This index is dropped and created again, each time with one of several definitions. */
const CHANGING = 'changing';
const INDEX_NAMES = [...STABLE_INDEXES.keys(), CHANGING];
/** Moves from one index to another. */
const ALIAS = 'alias';
const NAMES = [...INDEX_NAMES, ALIAS];
/** One hash tag in each quarter of the slots. */
const HASH_TAGS = ['{a}', '{b}', '{c}', '{d}'];
const READ_MODES: readonly (ReadMode | undefined)[] = [
  undefined,
  undefined,
  { kind: 'linearizable' },
  { kind: 'follower' },
];
const WRITERS = 3;
const READERS = 2;
const RETRY_MS = 200;

/** Moves `n` to a key that it does not declare, and leaves a tag behind. */
const SCRIPT = `
  local n = redis.call('HGET', KEYS[1], 'n') or 0
  redis.call('HSET', ARGV[1], 'n', n)
  return redis.call('HSET', KEYS[1], 'tags', ARGV[2])`;

const multi = (commands: readonly Command[]): Command[] => [['MULTI'], ...commands, ['EXEC']];

export class SearchWorkload {
  /** The number of commands that have succeeded. */
  operations = 0;
  readonly #cluster: Cluster;
  readonly #client: SearchClient;
  readonly #searches: Searches;
  readonly #afterWrites: SearchesAfterWrites;
  readonly #rng: Rng;
  /** Few keys make writes collide, and many fill the indexer's batches. */
  readonly #keysPerTag: number;
  #running = 0;
  #isStopped = false;
  /** FLUSHDB resets the counters, after which they prove nothing. */
  #hasFlushed = false;
  #serial = 0;

  constructor(cluster: Cluster, searches: Searches, afterWrites: SearchesAfterWrites, rng: Rng) {
    this.#cluster = cluster;
    this.#client = new SearchClient(cluster, searches);
    this.#searches = searches;
    this.#afterWrites = afterWrites;
    this.#rng = rng;
    this.#keysPerTag = rng.pick([1, 2, 6]);
  }

  get isIdle(): boolean {
    return this.#running === 0;
  }

  start(): void {
    const rng = this.#rng;
    const { thinkMs } = this.#cluster.plan;
    // Each run leaves out some kinds of writes, so that the others meet more often.
    const writes = [this.#writes[0]!, ...rng.subset(this.#writes, 700)];
    for (let i = 0; i < WRITERS; i++) this.#repeat(thinkMs, () => this.#send(rng.pick(writes)()));
    for (let i = 0; i < READERS; i++)
      this.#repeat(thinkMs, () => this.#query(rng.pick(NAMES), this.#randomQuery()));
    this.#repeat(thinkMs, () => this.#aggregate());
    this.#repeat(2 * thinkMs, () => this.#increment());
    this.#repeat(2 * thinkMs, () => this.#increment().then(() => this.#readCounters()));
    this.#repeat(700, () => this.#createMissing());
    if (rng.below(4) > 0) this.#repeat(rng.pick([500, 2_000]), () => this.#changeIndex());
    if (rng.below(4) > 0) this.#repeat(rng.pick([500, 2_000]), () => this.#editIndex());
    if (rng.below(3) === 0) this.#repeat(5_000, () => this.#flush());
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Creates the stable indexes once more, and queries them through every node until it answers. */
  finish(): void {
    this.#spawn(async () => {
      const { nodes, timeline } = this.#cluster;
      await this.#createMissing();
      for (const node of nodes.filter(({ retired }) => retired === null)) {
        for (const name of STABLE_INDEXES.keys()) {
          for (const search of [searchAll(), null]) {
            for (;;) {
              const reply = await this.#client.query(node, name, search, { kind: 'follower' });
              if (reply !== undefined && !isError(reply)) break;
              timeline.log(`the final query of ${name} on node ${node.id} failed: ${reply}`);
              await timeline.sleep(RETRY_MS, 'search client');
              await this.#createMissing();
            }
          }
        }
      }
    });
  }

  #spawn(client: () => Promise<void>): void {
    this.#running++;
    void client().then(() => this.#running--);
  }

  #repeat(meanMs: number, operation: () => Promise<unknown>): void {
    this.#spawn(async () => {
      for (;;) {
        await this.#cluster.timeline.sleep(this.#rng.between(0, 2 * meanMs), 'search client');
        if (this.#isStopped) return;
        await operation();
      }
    });
  }

  async #send(commands: readonly Command[]): Promise<Plain[] | null> {
    const { nodes, coverage } = this.#cluster;
    const replies = await this.#client.send(this.#rng.pick(nodes), commands);
    for (const [i, reply] of replies?.entries() ?? []) {
      if (isError(reply)) continue;
      this.operations++;
      coverage.hitKind('command', commands[i]![0] as string);
    }
    return replies;
  }

  #query(name: string, search: Search | null): Promise<Plain | undefined> {
    const rng = this.#rng;
    return this.#client.query(rng.pick(this.#cluster.nodes), name, search, rng.pick(READ_MODES));
  }

  #aggregate(): Promise<void> {
    const rng = this.#rng;
    const [name, node] = [rng.pick(NAMES), () => rng.pick(this.#cluster.nodes)];
    if (rng.below(8) > 0)
      return this.#client.aggregate(
        node(),
        name,
        randomAggregation(rng, this.#serial++),
        rng.pick(READ_MODES),
      );
    return this.#client.readCursor(
      node,
      name,
      rng.pick([EVERYTHING, randomFilter(rng, 1)]),
      1 + rng.below(4),
    );
  }

  #randomQuery(): Search | null {
    return this.#rng.below(6) === 0 ? null : randomSearch(this.#rng);
  }

  // Indexes.

  async #createMissing(): Promise<void> {
    const [names] = (await this.#send([['FT._LIST']])) ?? [];
    if (!Array.isArray(names)) return;
    const missing = [...STABLE_INDEXES].filter(([name]) => !names.includes(name));
    if (missing.length > 0) await this.#send(missing.map((each) => createCommand(...each)));
  }

  async #changeIndex(): Promise<void> {
    const rng = this.#rng;
    const on = rng.pick(['HASH', 'JSON'] as const);
    const prefixes = [rng.pick(['a:', 'b:', 'a:{a'])];
    const create = createCommand(CHANGING, { on, prefixes, isFiltered: rng.below(2) === 0 });
    const drop = ['FT.DROPINDEX', CHANGING, ...rng.subset(['DD'], 500)];
    const commands = rng.pick([[create], [drop], [drop, create], [...this.#write(), create]]);
    const onDeleted = this.#searches.beginDeletion(CHANGING);
    const replies = await this.#send(commands);
    if (commands[0]?.includes('DD') && replies?.[0] === '+OK') onDeleted();
    await this.#query(CHANGING, this.#randomQuery());
  }

  /** Adds a field or moves the alias, and queries the result. Many of these commands are refused. */
  async #editIndex(): Promise<void> {
    const rng = this.#rng;
    const name = rng.pick(NAMES);
    const path = name === 'documents' ? '$.serial' : 'serial';
    // The path may not suit the type of the other indexes, so no query may depend on it.
    const attribute = rng.pick(STABLE_INDEXES.has(name) ? [ADDED, 'another'] : ['another']);
    const alter = ['FT.ALTER', name, 'SCHEMA', 'ADD', path, 'AS', attribute, 'NUMERIC'];
    const alias = [rng.pick(['FT.ALIASADD', 'FT.ALIASUPDATE']), ALIAS, rng.pick(INDEX_NAMES)];
    await this.#send([rng.pick([alter, alter, alias, alias, ['FT.ALIASDEL', ALIAS]])]);
    await this.#query(name, searchAll(HAS_ADDED));
  }

  async #flush(): Promise<void> {
    this.#hasFlushed = true;
    const flush = this.#rng.pick([['FLUSHDB'], ['FLUSHALL']]);
    await this.#send(this.#rng.pick([[flush], multi([flush, ...this.#write()])]));
    await this.#createMissing();
  }

  // Counters.

  /** Increments one counter, or twins in each of two buckets. */
  async #increment(): Promise<void> {
    const rng = this.#rng;
    const twins = (tag: string) => [`count:${tag}`, `count:${tag}${TWIN}`];
    const isMulti = rng.below(2) === 0;
    const keys = isMulti
      ? [...new Set([rng.pick(HASH_TAGS), rng.pick(HASH_TAGS)])].flatMap(twins)
      : [`count:${rng.pick(HASH_TAGS)}:single`];
    const commands = keys.map((key) => ['HINCRBY', key, 'n', 1]);
    const before = this.#afterWrites.acknowledged;
    const replies = await this.#send(isMulti ? multi(commands) : commands);
    const values = isMulti ? replies?.at(-1) : replies;
    if (!Array.isArray(values) || this.#hasFlushed) return;
    for (const [i, value] of values.entries())
      if (typeof value === 'number') this.#afterWrites.onIncrement(keys[i]!, value, before);
  }

  async #readCounters(): Promise<void> {
    const before = this.#afterWrites.acknowledged;
    const search = searchAll();
    const reply = await this.#query('counters', search);
    if (reply === undefined || isError(reply) || this.#hasFlushed) return;
    const { hits } = answerOf(COUNTERS, search, reply);
    const seen = new Map(hits.map(({ key, content }) => [key, Number(JSON.parse(content)[0][1])]));
    this.#cluster.guard(() => this.#afterWrites.onQuery(seen, before));
  }

  // Documents.

  /** Hashes start out with the suffix `h`, and JSON documents with `j`. Renames mix them up. */
  #key(suffix = this.#rng.pick(['h', 'j'])): string {
    const rng = this.#rng;
    const prefix = rng.pick(['a:', 'a:', 'a:', 'b:', 'b:', 'other:']);
    return `${prefix}${rng.pick(HASH_TAGS)}${rng.below(this.#keysPerTag)}${suffix}`;
  }

  /** Some of the fields, and a serial number, which tells the versions of a document apart. */
  #fields(): [name: string, value: string | number | string[] | number[]][] {
    const rng = this.#rng;
    const fields = randomFields(rng);
    if (rng.below(20) === 0) fields.push(['bad', 'unknown']);
    if (rng.below(6) === 0) fields.push(['padding', '.'.repeat(rng.below(1_500))]);
    return [...fields, ['serial', this.#serial++]];
  }

  /** @param extraFields - Enough of them give the hash pages, and make the command long. */
  #hset(key = this.#key('h'), extraFields = 0): Command {
    const pairs = this.#fields().map(([name, value]): Argument[] => {
      if (!Array.isArray(value)) return [name, value];
      return [name, name === 'vector' ? encodeVector(value as number[]) : value.join(',')];
    });
    for (let i = 0; i < extraFields; i++) pairs.push([`extra${i}`, this.#serial]);
    return ['HSET', key, ...pairs.flat()];
  }

  #jsonSet(key = this.#key('j')): Command {
    return ['JSON.SET', key, '$', JSON.stringify(Object.fromEntries(this.#fields()))];
  }

  /**
   * Never includes `bad`. A hash that failed to index is not analyzed again when a field expires, but
   * only when the field is purged.
   */
  #someFields(): Argument[] {
    const rng = this.#rng;
    const names = ['tags', 'n', 'text', 'place', 'vector', 'padding', 'serial'];
    const chosen = new Set([rng.pick(names), ...rng.subset(names, rng.pick([200, 1000]))]);
    return ['FIELDS', chosen.size, ...chosen];
  }

  #ttl(): number {
    return 1 + this.#rng.below(this.#rng.pick([50, 500, 3_000]));
  }

  /** Returns one or two commands that MULTI allows. */
  #write(): Command[] {
    return this.#rng.pick(this.#plainWrites)();
  }

  #several(): Command[] {
    return Array.from({ length: 2 + this.#rng.below(4) }, () => this.#write()).flat();
  }

  readonly #plainWrites: readonly (() => Command[])[] = [
    () => [this.#hset(), this.#jsonSet()],
    () => [this.#hset()],
    () => [this.#jsonSet()],
    () => [this.#hset(undefined, 5 + this.#rng.below(30))],
    () => [['HDEL', this.#key('h'), 'bad', this.#rng.pick(['tags', 'n', 'text'])]],
    () => [['JSON.SET', this.#key('j'), '$.n', this.#rng.below(VALUES)]],
    () => [['JSON.DEL', this.#key('j'), this.#rng.pick(['$.tags[0]', '$.bad', '$'])]],
    () => [['DEL', this.#key(), this.#key()]],
    () => [['SET', this.#key(), 'a string', 'PX', this.#ttl()]],
    () => [['RENAME', this.#key(), this.#key()]],
    () => [['RENAME', this.#key('h'), this.#key('h')]],
    () => [['COPY', this.#key(), this.#key(), 'REPLACE']],
    () => [['PEXPIRE', this.#key(), this.#ttl()]],
    () => [['PERSIST', this.#key()]],
    () => [['HPEXPIRE', this.#key('h'), this.#ttl(), ...this.#someFields()]],
    () => [['HPERSIST', this.#key('h'), ...this.#someFields()]],
    () => [['EVAL', SCRIPT, 1, this.#key('h'), this.#key('h'), this.#rng.pick(TAGS)]],
  ];

  readonly #writes: readonly (() => Command[])[] = [
    ...this.#plainWrites,
    ...[1, 2, 3].flatMap(() => [() => this.#several(), () => multi(this.#several())]),
    // A transaction that renews a key just before it expires.
    () => {
      const key = this.#key('h');
      const renew = multi([['PERSIST', key], this.#hset(undefined, this.#rng.pick([0, 30]))]);
      return [this.#hset(key), ['PEXPIRE', key, 1 + this.#rng.below(30)], ...renew];
    },
  ];
}
