/**
 * The races of docs/internals/indexes.md, each forced to happen. Besides its own expectations, every
 * scenario compares each query with a full scan, and ends with an audit of all stores.
 */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { CatalogCache } from '../../../src/cluster/search/catalog-cache.js';
import { IndexReader } from '../../../src/cluster/search/index-reader.js';
import { fromByteKey } from '../../../src/common/bytes.js';
import { groupId, META_GROUP } from '../../../src/shard/ids.js';
import { INDEX_TABLES, sealRecord, tableOf } from '../../../src/storage/store/index/encoding.js';
import type { ShardStore } from '../../../src/storage/store/shard-store.js';
import type { Plain } from '../../redis/support/resp-client.js';
import { delayBlockReads, delayIndexBatches } from '../faults/indexes.js';
import { isIndexKey } from '../invariants/clean-stores.js';
import { Indexes } from '../invariants/indexes.js';
import { answerOf, infoNumber, isError, Searches } from '../invariants/searches.js';
import { requestJob, requestMerge } from '../jobs.js';
import type { Step } from '../node/step-interceptors.js';
import { SearchClient } from '../search/client.js';
import {
  createCommand,
  EVERYTHING,
  type Filter,
  hasTag,
  type Index,
  type Search,
  searchAll,
} from '../search/model.js';
import { command } from './client.js';
import { call, send } from './redis-client.js';
import { SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const ORDERS: Index = { on: 'HASH', prefixes: ['order:'] };
const CREATE = createCommand('orders', ORDERS).join(' ');
/** With two shards, the first two keys are in group 1, in different buckets, and the third in group 2. */
const [FIRST, SECOND, REMOTE] = ['order:{b}', 'order:{c}', 'order:{a}'];
const MANY = Array.from({ length: 40 }, (_, i) => `order:${i}`).sort();
const OPTIONS = { shards: 2, balanceMs: 0, flushAgeMs: 50, logBytesPerGroup: 1024 };
/** Every HSET of more than a few fields is a long command with several chunks. */
const TINY_LIMITS = { shortCommandSteps: 3_000, chunkEdits: 4 };
/** Long enough for several flushes, and for a query that does not wait. */
const SETTLE_MS = 200;

const extraFields = (value: string): string =>
  Array.from({ length: 40 }, (_, i) => `extra${i} ${value}`).join(' ');

/** Node 1 leads every group. */
async function open(config: ScenarioOptions & { readonly isDamaged?: true } = {}) {
  const searches = new Searches(() => scenario.cluster);
  const indexes = new Indexes(() => scenario.cluster, searches.history);
  const options = { ...OPTIONS, ...config.options };
  const scenario: Scenario = Scenario.create({
    spreadLeaders: false,
    ...config,
    options,
    watcher: searches,
  });
  const { cluster } = scenario;
  const client = new SearchClient(cluster, searches);
  cluster.start();
  await scenario.converge();
  await scenario.makeLeader(1);
  // A repair is otherwise a violation.
  if (!config.isDamaged) indexes.start();

  const catalog = () => searches.history.definitions();
  const awaitReady = () =>
    scenario.until(
      'the index is ready',
      () => catalog().length > 0 && catalog().every(({ id }) => indexes.isReady(id)),
    );

  async function write(lines: readonly string[], node = 1): Promise<void> {
    expect((await call(scenario, node, lines)).filter(isError)).toEqual([]);
  }

  /** The result waits for the reply. */
  function startQuery(index: string, search: Search, node = 1): () => Promise<Plain> {
    let reply: Plain | undefined;
    void client.query(scenario.node(node), index, search).then((value) => {
      reply = value;
    });
    return async () => {
      await scenario.until('the search has a reply', () => reply !== undefined);
      return reply!;
    };
  }

  /** Starts a search for a tag. The result waits for the sorted keys, or for an error. */
  function startSearch(tag: string, node = 1): () => Promise<string[] | string> {
    const search = searchAll(hasTag(tag));
    const awaitReply = startQuery('orders', search, node);
    return async () => {
      const reply = await awaitReply();
      return isError(reply)
        ? reply
        : answerOf(ORDERS, search, reply)
            .hits.map(({ key }) => key)
            .sort();
    };
  }

  /** Holds the steps that `select` picks until the result is called. */
  function holdSteps(select: (step: Step) => boolean) {
    const held: Step[] = [];
    const intercept = (step: Step): boolean => select(step) && held.push(step) > 0;
    cluster.steps.active.add(intercept);
    const release = (): void => {
      cluster.steps.active.delete(intercept);
      for (const step of held)
        step.node.running?.process.schedule(0, 'held step', () => step.write(step.pending));
    };
    return { release, reached: () => scenario.until('a step is held', () => held.length > 0) };
  }

  /** Holds the indexer's next batch on a node, or whatever else `delay` applies to. */
  function holdIndexer(node = 1, delay = delayIndexBatches) {
    let resume: (() => void) | undefined;
    const stop = delay(scenario.node(node), () => {
      stop();
      return new Promise((resolve) => {
        resume = resolve;
      });
    });
    return {
      release: () =>
        scenario.node(node).running?.process.schedule(0, 'held read', () => resume?.()),
      reached: () => scenario.until('a read is held', () => resume !== undefined),
    };
  }

  /** Waits until every store has exactly the right index records. */
  async function audit(): Promise<void> {
    await scenario.converge();
    for (let tries = 0; tries < 50 && indexes.problem() !== null; tries++)
      await scenario.advance(SETTLE_MS);
    expect(indexes.problem()).toBeNull();
    searches.check();
  }

  const search = (tag: string, node = 1) => startSearch(tag, node)();
  const create = async (): Promise<void> => {
    await write([CREATE]);
    await awaitReady();
    // Lets `indexes` notice, after which any backfill is a violation.
    await scenario.advance(SETTLE_MS);
    await audit();
  };
  return {
    scenario,
    catalog,
    create,
    awaitReady,
    write,
    search,
    startQuery,
    startSearch,
    holdSteps,
    holdIndexer,
    audit,
  };
}

const shardCount = (scenario: Scenario, node: number): number =>
  scenario
    .node(node)
    .states()
    .filter(({ descriptor }) => descriptor.shard !== META_GROUP).length;

const awaitShards = (scenario: Scenario, count: number): Promise<void> =>
  scenario.until(`there are ${count} shards`, () => shardCount(scenario, 1) === count);

/** Writes so much that node 3, which must be unreachable, will need a snapshot of each shard. */
async function outrunNode3(scenario: Scenario): Promise<void> {
  for (let i = 0; i < 20; i++) await scenario.set(`filler:${i}`, '.'.repeat(8_000));
  await scenario.advance(1_500);
}

async function catchUpNode3(scenario: Scenario): Promise<void> {
  await scenario.start(3);
  const { stats } = scenario.node(3).running!.raftStore!.snapshots;
  await scenario.until('node 3 has installed snapshots', () => stats.installed >= 2);
}

const RESHARDINGS = {
  async split(scenario: Scenario) {
    requestJob(scenario.cluster, { kind: 'split', args: { shard: 1, at: 64, into: 2 } });
    await awaitShards(scenario, 3);
    // Lets `converge` know of the child.
    scenario.cluster.placements.children++;
  },
  merge(scenario: Scenario) {
    requestMerge(scenario.cluster, 1, 2);
    return awaitShards(scenario, 1);
  },
};

describe('a flush that stores a key again after the indexer has claimed it', () => {
  it.for(['keeps running', 'loses power'])('is indexed if the node %s', async (fate) => {
    const { scenario, create, write, search, holdIndexer, audit } = await open();
    await create();
    const claim = holdIndexer();
    await write([`HSET ${FIRST} tags red`]);
    await claim.reached();
    await write([`HSET ${FIRST} tags blue`]);
    await scenario.advance(SETTLE_MS);
    const nextClaim = holdIndexer();
    claim.release();
    await scenario.advance(SETTLE_MS);
    // The run now says `red`, and only the marker tells that it is wrong.
    if (fate === 'loses power') {
      scenario.cutPower(1);
      await scenario.start(1);
      await scenario.makeLeader(1);
    } else nextClaim.release();
    expect(await search('blue')).toEqual([FIRST]);
    expect(await search('red')).toEqual([]);
    await audit();
  });
});

it('replaces a key that is deleted and created again before the indexer has its turn', async () => {
  const { scenario, create, write, search, holdIndexer, audit } = await open();
  await write([`HSET ${FIRST} tags red`]);
  await create();
  const claim = holdIndexer();
  await write([`HSET ${SECOND} tags blue`]);
  await claim.reached();
  for (const line of [`DEL ${FIRST}`, `HSET ${FIRST} tags blue`]) {
    await write([line]);
    await scenario.advance(SETTLE_MS);
  }
  expect(await search('red')).toEqual([]);
  claim.release();
  await audit();
});

it('finds a key that is dirty, marked or indexed', async () => {
  const { scenario, create, write, search, holdIndexer, audit } = await open();
  await create();
  const claim = holdIndexer();
  await write([`HSET ${FIRST} tags red`]);
  expect(await search('red')).toEqual([FIRST]);
  await claim.reached();
  await scenario.advance(SETTLE_MS);
  expect(await search('red')).toEqual([FIRST]);
  claim.release();
  await audit();
  expect(await search('red')).toEqual([FIRST]);
});

it('answers from its snapshot while the indexer replaces the documents', async () => {
  const { scenario, create, write, startSearch, holdIndexer, audit } = await open();
  await write([`HSET ${FIRST} tags red`, `HSET ${SECOND} tags blue`]);
  await create();
  const read = holdIndexer(1, delayBlockReads);
  const result = startSearch('red');
  await read.reached();
  await write(['MULTI', `HSET ${FIRST} tags blue`, `HSET ${SECOND} tags red`, 'EXEC']);
  await scenario.advance(SETTLE_MS);
  read.release();
  expect(await result()).toEqual([FIRST]);
  await audit();
});

describe('a query that meets an intent', () => {
  const TRANSACTION = ['MULTI', `RENAME ${FIRST} ${REMOTE}`, `HSET ${SECOND} tags red`, 'EXEC'];

  it.for([
    ['in both shards', [1, 2]],
    ['in the shard that loses the key', [1]],
    ['in the shard that gains the key', [2]],
  ] as const)('sees an acknowledged rename that is unresolved %s', async ([, groups]) => {
    const { scenario, create, write, startSearch, holdSteps, audit } = await open();
    await write([`HSET ${FIRST} tags red`]);
    await create();
    const commit = holdSteps(
      ({ name, replica }) => name === 'commit' && groups.some((group) => group === replica.group),
    );
    await write(TRANSACTION);
    await write(['HSET order:{b}later tags red']);
    const result = startSearch('red');
    await scenario.advance(SETTLE_MS);
    commit.release();
    expect(await result()).toEqual([REMOTE, 'order:{b}later', SECOND]);
    await audit();
  });

  it('leaves out a transaction that prepares after its snapshot', async () => {
    const { scenario, create, write, startSearch, holdSteps, audit } = await open();
    await create();
    let awaited: string | null = null;
    const commit = holdSteps(({ name, id }) => {
      awaited ??= id;
      return name === 'commit' && id === awaited;
    });
    await write(['MULTI', `HSET ${FIRST} tags red`, `HSET ${REMOTE} tags red`, 'EXEC']);
    const result = startSearch('red');
    await scenario.advance(SETTLE_MS / 2);
    await write([`HSET ${SECOND} tags red`]);
    await write(['MULTI', `HSET ${SECOND}2 tags red`, `HSET ${REMOTE}2 tags red`, 'EXEC']);
    await scenario.advance(SETTLE_MS / 2);
    commit.release();
    expect(await result()).toEqual([REMOTE, FIRST]);
    await audit();
  });

  it('sees it after a split has taken the intent to another shard', async () => {
    const { scenario, create, write, startSearch, holdSteps, audit } = await open();
    await create();
    const commit = holdSteps(({ name }) => name === 'commit');
    await write(['MULTI', `HSET ${SECOND} tags red`, `HSET ${REMOTE} tags red`, 'EXEC']);
    const result = startSearch('red');
    await RESHARDINGS.split(scenario);
    await write([`HSET ${FIRST} tags blue`]);
    commit.release();
    expect(await result()).toEqual([REMOTE, SECOND]);
    await audit();
  });
});

it('waits for a long command that is half applied', async () => {
  const { scenario, create, write, startSearch, holdSteps, audit } = await open({
    options: TINY_LIMITS,
  });
  await write([`HSET ${FIRST} tags red ${extraFields('old')}`]);
  await create();
  let applied = 0;
  const secondChunk = holdSteps(({ name }) => name === 'apply' && ++applied > 1);
  send(scenario, 1, [`HSET ${FIRST} ${extraFields('new')}`]);
  await secondChunk.reached();
  const result = startSearch('red');
  await scenario.advance(SETTLE_MS);
  secondChunk.release();
  expect(await result()).toEqual([FIRST]);
  await audit();
});

describe('expiry', () => {
  it('does not hide a key from a query while a long command renews it', async () => {
    const { scenario, create, write, startSearch, holdSteps, audit } = await open({
      options: TINY_LIMITS,
    });
    await write([`HSET ${FIRST} tags red`]);
    await create();
    await write([`PEXPIRE ${FIRST} 300`]);
    const prepare = holdSteps(({ name }) => name === 'prepare');
    send(scenario, 1, ['MULTI', `PERSIST ${FIRST}`, `HSET ${FIRST} ${extraFields('new')}`, 'EXEC']);
    await prepare.reached();
    await scenario.advance(2 * SETTLE_MS);
    const result = startSearch('red');
    await scenario.advance(SETTLE_MS);
    prepare.release();
    const keys = await result();
    await audit();
    const [exists] = await call(scenario, 1, [`HEXISTS ${FIRST} tags`]);
    expect([exists, keys]).toEqual([1, [FIRST]]);
  });

  it('hides a key and a field before they are purged', async () => {
    const { scenario, create, write, search, audit } = await open();
    await write([`HSET ${FIRST} tags red`, `HSET ${SECOND} tags red n 1`]);
    await create();
    // A purge deletes keys through the same log, so the query must be the first to notice.
    for (const expire of [`PEXPIRE ${FIRST} 300`, `HPEXPIRE ${SECOND} 300 FIELDS 1 tags`]) {
      const before = await search('red');
      await write([expire]);
      await scenario.advance(301);
      expect(await search('red')).toEqual(before.slice(1));
    }
    await audit();
  });
});

describe.for(['split', 'merge', 'snapshot', 'restart'] as const)('a %s', (event) => {
  async function openWithOrders() {
    const context = await open({ indexLimits: { stepDocuments: 2 } });
    await context.write(MANY.map((key) => `HSET ${key} tags red`));
    await context.scenario.advance(SETTLE_MS);
    return context;
  }

  /** Returns the function that completes the event. */
  async function prepare(scenario: Scenario): Promise<() => Promise<void>> {
    if (event === 'snapshot') {
      scenario.kill(3);
      await outrunNode3(scenario);
      return () => catchUpNode3(scenario);
    }
    if (event !== 'restart') return () => RESHARDINGS[event](scenario);
    return async () => {
      for (const id of [1, 2, 3]) scenario.cutPower(id);
      await scenario.start(1, 2, 3);
    };
  }

  const setLatency = ({ cluster }: Scenario, ms: number): void => {
    for (const { disk } of cluster.nodes)
      Object.assign(disk.faults, { minLatencyMs: ms, maxLatencyMs: 2 * ms });
  };

  it('starts no backfill, and loses no marker', async () => {
    const { scenario, create, write, search, holdIndexer, audit } = await openWithOrders();
    await create();
    const happen = await prepare(scenario);
    const claim = holdIndexer();
    await write(MANY.map((key) => `HSET ${key} tags blue`));
    await claim.reached();
    await happen();
    claim.release();
    await scenario.converge();
    await scenario.makeLeader(
      3,
      scenario
        .node(3)
        .states()
        .map(({ descriptor }) => descriptor.shard),
    );
    expect(await search('blue', 3)).toEqual(MANY);
    await audit();
  });

  it('lets a backfill continue, which gives no partial answer', async () => {
    const { scenario, catalog, write, search, startSearch, awaitReady, audit } =
      await openWithOrders();
    const happen = await prepare(scenario);
    setLatency(scenario, 10);
    await write([CREATE]);
    const early = startSearch('red');
    await scenario.advance(SETTLE_MS);
    await write([`DEL ${MANY.join(' ')}`, ...MANY.map((key) => `HSET ${key} tags red n 1`)]);
    await happen();
    const [, ...shards] = scenario.node(1).states();
    const stats = shards.map(({ descriptor }) =>
      scenario.node(1).indexes!.stats(descriptor, catalog()[0]!.id),
    );
    expect(stats.some(({ readyBuckets, buckets }) => readyBuckets < buckets)).toBe(true);
    setLatency(scenario, 0.1);
    await awaitReady();
    if (event !== 'restart')
      expect([MANY, expect.stringMatching(/^-TRYAGAIN/)]).toContainEqual(await early());
    await scenario.converge();
    expect(await search('red')).toEqual(MANY);
    await audit();
  });

  it('lets a drop finish, and a new index of the same name start afresh', async () => {
    const { scenario, create, write, search, awaitReady, audit } = await openWithOrders();
    await create();
    const happen = await prepare(scenario);
    setLatency(scenario, 10);
    await write(['FT.DROPINDEX orders', `DEL ${MANY[0]}`, CREATE]);
    await happen();
    setLatency(scenario, 0.1);
    await awaitReady();
    await scenario.converge();
    expect(await search('red')).toEqual(MANY.slice(1));
    await audit();
  });
});

describe('a merge of runs', () => {
  const KEYS = Array.from({ length: 32 }, (_, i) => `${FIRST}${String(i).padStart(2, '0')}`);

  it.for(['keeps running', 'loses power'])(
    'loses no deletion, and spares an open view, if the node %s',
    async (fate) => {
      const { scenario, catalog, create, write, search, startSearch, holdIndexer, audit } =
        await open({ indexLimits: { mergeStepBytes: 1, pageBytes: 256 } });
      await create();
      const { indexes } = scenario.node(1);
      const { storagePrefix } = scenario.node(1).states()[1]!.descriptor.spans[0]!;
      const segment = indexes!.segment(storagePrefix, catalog()[0]!.id)!;
      const addRun = (run: number) =>
        write(KEYS.filter((_, i) => i % 4 === run).map((key) => `HSET ${key} tags red`));
      for (const run of [0, 1, 2]) {
        await addRun(run);
        await audit();
      }
      const lastRun = holdIndexer();
      await addRun(3);
      await lastRun.reached();
      const firstStep = holdIndexer();
      lastRun.release();
      await firstStep.reached();
      expect([segment.runs.length, segment.unfinishedRuns.size]).toEqual([4, 1]);

      const read = holdIndexer(1, delayBlockReads);
      const early = startSearch('red');
      await read.reached();
      await write([`DEL ${KEYS[0]}`, `HSET ${KEYS[1]} tags blue`]);
      await scenario.advance(SETTLE_MS);
      const deletions = holdIndexer();
      firstStep.release();
      await deletions.reached();
      if (fate === 'loses power') {
        scenario.cutPower(1);
        await scenario.start(1);
        await scenario.makeLeader(1);
      } else {
        deletions.release();
        await scenario.until('the runs are merged', () => segment.retired.length === 4);
        expect(segment.runs.at(-1)?.deletedCount).toBe(2);
        read.release();
        expect(await early()).toEqual(KEYS);
      }
      await audit();
      expect([await search('red'), await search('blue')]).toEqual([KEYS.slice(2), [KEYS[1]]]);
    },
  );
});

it('does not bring back the documents of keys that FLUSHDB has removed', async () => {
  const { create, write, search, audit } = await open();
  await write(MANY.map((key) => `HSET ${key} tags red`));
  await create();
  await write(['FLUSHDB', CREATE, `HSET ${MANY[0]} tags blue`, `SET ${MANY[1]} text`]);
  expect(await search('red')).toEqual([]);
  expect(await search('blue')).toEqual([MANY[0]]);
  await audit();
});

it('counts documents exactly while some are pending', async () => {
  const { scenario, create, write, holdIndexer, audit } = await open();
  await write([`HSET ${FIRST} n 1`, `HSET ${SECOND} n 2`]);
  await create();
  const claim = holdIndexer();
  await write([`HSET ${FIRST} n 3`]);
  await claim.reached();
  await write([`DEL ${SECOND}`, `HSET ${REMOTE} n 4`, `HSET ${REMOTE}2 bad unknown`]);
  const [info] = await call(scenario, 1, ['FT.INFO orders']);
  expect(infoNumber(info!, 'num_docs')).toBe(2);
  claim.release();
  await audit();
});

it('finds the latest version of a pending key that is written again', async () => {
  const { create, write, search, audit } = await open({ options: { flushAgeMs: 60_000 } });
  await create();
  await write(MANY.map((key) => `HSET ${key} tags red`));
  expect(await search('red')).toEqual(MANY);
  await write([`HSET ${MANY[0]} tags blue`, `DEL ${MANY[1]}`]);
  expect([await search('red'), await search('blue')]).toEqual([MANY.slice(2), [MANY[0]]]);
  await audit();
});

it('finds each word among more pending texts than a query analyzes in full', async () => {
  const { create, write, startQuery, audit } = await open({ options: { flushAgeMs: 60_000 } });
  const count = async (word: string) => {
    const filter: Filter = { text: word, matches: ({ text }) => text?.includes(word) ?? false };
    return ((await startQuery('orders', searchAll(filter))()) as Plain[])[0];
  };
  const textOf = (word: string) => `${word},${'x'.repeat(3000)}`;
  await create();
  await write([`HSET ${FIRST} text fox,owl`]);
  expect(await count('fox')).toBe(1);
  await write(MANY.map((key, i) => `HSET ${key} text ${textOf(i < 10 ? 'fox' : 'owl')}`));
  expect([await count('fox'), await count('owl')]).toEqual([11, 31]);
  await write([`HSET ${MANY[0]} text ${textOf('owl')}`]);
  expect([await count('fox'), await count('owl')]).toEqual([10, 32]);
  await audit();
});

it('ranks by the documents that exist, and not by deleted ones', async () => {
  const { create, write, startQuery, audit } = await open();
  const search = searchAll({ text: 'fox|owl', matches: () => true });
  const best = async () => ((await startQuery('orders', search)()) as Plain[])[1];
  await write(MANY.map((key, i) => `HSET ${key} text ${i < 22 ? 'fox' : 'owl'}`));
  await create();
  await audit();
  // The rarer word wins.
  expect(await best()).toBe(MANY[22]);
  await write([`DEL ${MANY.slice(0, 6).join(' ')}`]);
  expect(await best()).toBe(MANY[6]);
  await audit();
});

describe('a broad query', () => {
  const KEYS = Array.from({ length: 600 }, (_, i) => `order:${i}`);
  const ORDERINGS = [[], ['SORTBY', 'n'], ['SORTBY', 'n', 'DESC']];
  /** A third of the orders are red. Many share a number, and some have none. */
  const fieldsOf = (i: number): string =>
    `tags ${i % 3 === 0 ? 'red,gray' : 'gray'}${i % 11 === 0 ? '' : ` n ${((i * 37) % 200) - 100}`}`;

  async function openWithOrders() {
    const context = await open();
    await context.write(KEYS.map((key, i) => `HSET ${key} ${fieldsOf(i)}`));
    await context.create();

    function startPage(
      filter: Filter,
      options: readonly string[],
      limit: number,
      offset = 0,
      hasContent = false,
    ) {
      const rest = [...(hasContent ? [] : ['NOCONTENT']), 'DIALECT', 2];
      const args = [filter.text, ...options, 'LIMIT', offset, limit, ...rest];
      return context.startQuery('orders', {
        ...searchAll(filter),
        args,
        offset,
        limit,
        hasContent,
      });
    }
    const query = async (...page: Parameters<typeof startPage>) =>
      (await startPage(...page)()) as Plain[];

    /** Compares pages with the list of all matches, and returns their number. */
    async function compare(filter: Filter): Promise<Plain> {
      const [total] = await query(filter, [], 0);
      for (const ordering of ORDERINGS) {
        const [, ...all] = await query(filter, ordering, KEYS.length);
        for (const offset of [0, 150])
          expect(await query(filter, ordering, 3, offset)).toEqual([
            total,
            ...all.slice(offset, offset + 3),
          ]);
      }
      return total!;
    }
    const compareBoth = async () => [await compare(EVERYTHING), await compare(hasTag('red'))];
    return { ...context, startPage, query, compareBoth };
  }

  it('has the same pages after a merge and a split', async () => {
    const { scenario, compareBoth, audit } = await openWithOrders();
    expect(await compareBoth()).toEqual([600, 200]);
    await RESHARDINGS.merge(scenario);
    await scenario.converge();
    expect(await compareBoth()).toEqual([600, 200]);
    requestJob(scenario.cluster, { kind: 'split', args: { shard: 1, at: 100, into: 2 } });
    await awaitShards(scenario, 2);
    scenario.cluster.placements.children++;
    await scenario.converge();
    expect(await compareBoth()).toEqual([600, 200]);
    await audit();
  });

  it('finds a page again that writes have moved since it was located', async () => {
    const { scenario, write, startPage, audit } = await openWithOrders();
    const sorted = KEYS.toSorted();
    const { readAll } = IndexReader.prototype;
    let resume: (() => void) | undefined;
    const spy = vi.spyOn(IndexReader.prototype, 'readAll');
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementation(async function (this: IndexReader, ...args) {
      const parts = await readAll.apply(this, args);
      const isLocated = typeof parts !== 'string' && resume === undefined;
      if (isLocated)
        await new Promise<void>((resolve) => {
          resume = resolve;
        });
      return parts;
    });
    const awaitPage = startPage(EVERYTHING, [], 3, 150, true);
    await scenario.until('the page has been located', () => resume !== undefined);
    await write([`DEL ${sorted.slice(0, 20).join(' ')}`]);
    scenario.node(1).running?.process.schedule(0, 'held round', () => resume?.());
    const page = (await awaitPage()) as Plain[];
    expect(page.filter((item) => !Array.isArray(item))).toEqual([580, ...sorted.slice(170, 173)]);
    await audit();
  });

  it('counts and pages the pending keys as they are now', async () => {
    const { write, compareBoth, holdIndexer, audit } = await openWithOrders();
    await write([`HSET ${KEYS[1]} bad unknown`]);
    await audit();
    const claim = holdIndexer();
    await write([`DEL ${KEYS.slice(0, 12).join(' ')}`]);
    await claim.reached();
    await write(['HSET order:! tags red n -500', `HSET ${KEYS[13]} tags red n 500`]);
    await write([`HSET ${KEYS[15]} bad unknown`]);
    expect(await compareBoth()).toEqual([588, 197]);
    claim.release();
    await audit();
  });

  it('counts neither a key nor a field that has expired and is not purged yet', async () => {
    const { scenario, write, query, compareBoth, audit } = await openWithOrders();
    for (const [expire, filter, total] of [
      [`PEXPIRE ${KEYS[0]} 500`, EVERYTHING, 599],
      [`PEXPIRE ${KEYS[3]} 500`, hasTag('red'), 198],
      [`HPEXPIRE ${KEYS[6]} 500 FIELDS 1 tags`, hasTag('red'), 197],
    ] as const) {
      await write([expire]);
      await scenario.advance(501);
      expect(await query(filter, [], 0)).toEqual([total]);
    }
    expect(await compareBoth()).toEqual([598, 197]);
    await audit();
  });
});

it('reports a backlog as indexing, with a count that is not too low', async () => {
  const { scenario, create, write, holdIndexer, holdSteps, audit } = await open({
    indexLimits: { delayQueriesBytes: 1 },
  });
  await create();
  const claims = [1, 2, 3].map((node) => holdIndexer(node));
  await write([`HSET ${FIRST} n 1`]);
  for (const claim of claims) await claim.reached();
  const commit = holdSteps(({ name, replica }) => name === 'commit' && replica.group === 1);
  await write(['MULTI', `HSET ${SECOND} n 2`, `SET other:{a} text`, 'EXEC']);
  const [info] = await call(scenario, 1, ['FT.INFO orders']);
  expect([infoNumber(info!, 'indexing'), infoNumber(info!, 'num_docs')]).toEqual([1, 2]);
  for (const held of [commit, ...claims]) held.release();
  await audit();
});

it.for(['a missing block', 'a replaced block', 'a missing manifest'])(
  'repairs %s that the scrubber finds',
  async (damage) => {
    const { scenario, create, write, search, audit } = await open({ isDamaged: true });
    await write([`HSET ${FIRST} tags red`]);
    await create();
    const node = scenario.node(1);
    const table = damage.endsWith('block') ? INDEX_TABLES.runs : INDEX_TABLES.manifest;
    const key = [...node.store.keys()]
      .filter(isIndexKey)
      .map(fromByteKey)
      .find((each) => tableOf(each) === table)!;
    const batch = (node.states()[0] as ShardStore).context.store.batch();
    if (damage === 'a replaced block') batch.put(key, sealRecord(key, Buffer.from('other')));
    else batch.del(key);
    void batch
      .write()
      .then(() => node.running!.store!.scrub(groupId(1), { bytesPerSecond: Infinity }));
    await scenario.until('the scrubber has found it', () => node.indexes!.repairs > 0);
    expect(await search('red')).toEqual([FIRST]);
    await audit();
  },
);

describe('the catalog', () => {
  it('is checked by a query from a node that has cached an older index of that name', async () => {
    const { create, write, search, audit } = await open();
    await write([`HSET ${FIRST} tags red`, `HSET ${SECOND} tags red`]);
    await create();
    expect(await search('red', 2)).toEqual([FIRST, SECOND]);
    const narrower = createCommand('orders', { on: 'HASH', prefixes: [SECOND] });
    await write(['FT.DROPINDEX orders', narrower.join(' ')], 3);
    expect(await search('red', 2)).toEqual([SECOND]);
    await audit();
  });

  it('does not make a node drop an index that is newer than its read', async () => {
    const { scenario, write, awaitReady, audit } = await open();
    await write(MANY.map((key) => `HSET ${key} tags red`));
    const { fetch } = CatalogCache.prototype;
    const spy = vi.spyOn(CatalogCache.prototype, 'fetch');
    onTestFinished(() => spy.mockRestore());
    let deliver: (() => void) | undefined;
    spy.mockImplementationOnce(async function (this: CatalogCache, request) {
      const version = await fetch.call(this, request);
      return new Promise((resolve) => {
        deliver = () => resolve(version);
      });
    });
    scenario.node(3).indexes!.onUnknownIndex!();
    await scenario.until('node 3 has read the empty catalog', () => deliver !== undefined);
    scenario.isolate(3);
    // The leader keeps its log for a follower until it considers that node dead.
    await scenario.advance(5_000);
    await write([CREATE]);
    await outrunNode3(scenario);
    scenario.reconnect(3);
    await awaitReady();
    await scenario.advance(SETTLE_MS);
    deliver!();
    await scenario.advance(SETTLE_MS);
    await audit();
  });

  it('keeps the documents of a new index when a drop with DD is retried', async () => {
    const { scenario, create, write, search, audit } = await open();
    await write([`HSET ${FIRST} tags red`]);
    await create();
    const [drop, requestId] = [command('ft.dropindex', 'orders', 'DD'), scenario.nextRequestId()];
    expect(
      await scenario.awaitReply(scenario.send(drop, scenario.node(1), requestId)),
    ).toBeTruthy();
    await write([`HSET ${SECOND} tags red`]);
    await create();
    expect(
      await scenario.awaitReply(scenario.send(drop, scenario.node(2), requestId)),
    ).toBeTruthy();
    expect(await search('red')).toEqual([SECOND]);
    await audit();
  });
});
