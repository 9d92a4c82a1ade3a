/** The search router over a real catalog, and two shards whose answers the test controls. */

import { describe, expect, it } from 'vitest';
import { LEASE, LINEARIZABLE } from '../../../src/api/request.js';
import type { IndexStats } from '../../../src/api/search.js';
import type { Messenger } from '../../../src/cluster/peers/messenger.js';
import type { RangeOperation } from '../../../src/cluster/router/operation-client.js';
import type { ShardResponse } from '../../../src/cluster/router/shard-request.js';
import { executeAsync, type Routed } from '../../../src/cluster/router/types.js';
import { QueryCancellation } from '../../../src/cluster/search/cancellation.js';
import { CatalogCache } from '../../../src/cluster/search/catalog-cache.js';
import { SearchRouter } from '../../../src/cluster/search/search-router.js';
import { RkvError } from '../../../src/common/errors.js';
import type { MonoMs } from '../../../src/common/time.js';
import type { IndexOperation, IndexOutcome } from '../../../src/kv/operation.js';
import { batchRequest, commandRequest, type Request } from '../../../src/kv/request.js';
import { CATALOG_KEY } from '../../../src/kv/search/catalog.js';
import { MemoryBudget } from '../../../src/memory/budget.js';
import { Caller } from '../../../src/server/auth/caller.js';
import { RequestScheduler } from '../../../src/server/scheduler.js';
import { epoch, groupId, nodeId } from '../../../src/shard/ids.js';
import { command, MemoryKeyspace, plain } from '../../kv/support/memory-keyspace.js';
import { manualClock } from '../../support/manual-clock.js';

type Work = IndexOperation;
type Answer = ShardResponse | Promise<ShardResponse>;

const CREATE = 'FT.CREATE orders PREFIX 1 order: SCHEMA status TAG';
const FILLING: IndexStats = {
  documents: 5,
  failures: 0,
  postings: 0,
  bytes: 0,
  buckets: 128,
  readyBuckets: 32,
  pendingKeys: 0,
};

const answer = (result: IndexOutcome<unknown>): ShardResponse => ({ kind: 'completed', result });
const ok = (value: unknown) => answer({ outcome: 'ok', value });
const NOT_READY = answer({ outcome: 'not-ready', stats: FILLING });
const handover = (reason: string) => ({ kind: 'handover', reason }) as ShardResponse;
const found = (key: string, ...fields: Uint8Array[]) =>
  ok({ total: 1, hits: [{ key, score: 0, sortKey: null, remainder: 0, distance: null, fields }] });
const parse = (line: string) => command(...(line.split(' ') as [string]));

function setup(memory = new MemoryBudget()) {
  const clock = manualClock(0, setImmediate);
  const keyspace = new MemoryKeyspace();
  const state = {
    firstBuckets: [0, 128],
    version: 15,
    searchDefaultDialect: 1,
    requests: [] as Routed[],
    sent: [] as Routed<Work>[],
    canceled: [] as [node: number, queryId: string][],
    shard: (work: Work): Answer => found(`order:${work.buckets.first}`),
    catalogShard: (routed: Routed) => keyspace.execute(routed.work),
  };
  const inner = {
    execute(routed: Routed, done: (reply: ReturnType<typeof state.catalogShard>) => void) {
      state.requests.push(routed);
      done(state.catalogShard(routed));
    },
  };
  const version = { known: () => state.version, fetch: async () => state.version };
  const define = () => async (node: number, id: string) => void state.canceled.push([node, id]);
  const messenger = { node: nodeId(1), define: define as Messenger['define'] };
  const router = new SearchRouter({
    messenger,
    random: () => 0,
    cancellation: new QueryCancellation({
      clock,
      messenger,
      searchScheduler: { cancel: () => undefined },
      livePeers: () => [nodeId(2)],
    }),
    router: inner,
    catalog: new CatalogCache(inner, clock, version),
    scheduler: new RequestScheduler(clock),
    memory,
    onCatalogChanged: () => undefined,
    alterFinisher: { waitFor: async () => undefined },
    options: state,
    routing: {
      clock,
      node: nodeId(1),
      leader: () => nodeId(1),
      alive: () => true,
      firstBuckets: () => state.firstBuckets,
      route: () => ({
        group: groupId(1),
        range: { first: 0, last: 255 },
        rangeEpoch: epoch(1),
        nodes: [1, 2, 3].map(nodeId),
      }),
    },
    operations: {
      async sendToShard(routed: Routed<RangeOperation>) {
        const work = routed.work as Work;
        state.sent.push({ ...routed, work });
        const isStale = work.catalogRevision !== keyspace.meta(CATALOG_KEY)?.revision;
        return work.buckets.first === 0 && isStale
          ? answer({ outcome: 'stale-catalog' })
          : state.shard(work);
      },
    },
  });
  const start = (line: string | Request, fields: Partial<Routed> = {}) =>
    executeAsync(router, {
      work: typeof line === 'string' ? commandRequest(parse(line)) : line,
      requestId: null,
      read: LINEARIZABLE,
      deadline: (clock.monotonic() + 1000) as MonoMs,
      ...fields,
    });
  /** Advances the clock until there is a reply. Of a search, returns the one for RESP2. */
  async function run(line: string | Request, fields: Partial<Routed> = {}): Promise<unknown> {
    const pending = start(line, fields);
    for (;;) {
      const idle = new Promise<undefined>((resolve) => setImmediate(resolve, undefined));
      const response = await Promise.race([pending, idle]);
      if (response instanceof RkvError) return `${response.code} ${response.message}`;
      const isByProtocol = (response as { kind?: string })?.kind === 'by-protocol';
      if (response !== undefined)
        return isByProtocol ? (plain(response) as unknown[])[0] : plain(response);
      clock.advance(20);
    }
  }
  /** Changes the catalog as another node would. */
  const elsewhere = (...lines: string[]) => {
    keyspace.advance(1);
    for (const line of lines) keyspace.execute(parse(line));
  };
  elsewhere(CREATE);
  return { keyspace, state, start, run, elsewhere };
}

const SEARCH = 'FT.SEARCH orders * NOCONTENT';
const BOTH = [2, 'order:0', 'order:128'];

describe('a search', () => {
  it('asks each replica once if their disks are too full for the index', async () => {
    const { run, state } = setup();
    const full = answer({ outcome: 'failed', code: 'FULL', message: 'no space' });
    state.firstBuckets = [0];
    state.shard = () => (state.sent.at(-1)?.firstReplica === 3 ? found('order:0') : full);
    expect(await run(SEARCH)).toEqual([1, 'order:0']);
    state.shard = () => full;
    state.sent.length = 0;
    expect(await run(SEARCH)).toBe('FULL no space');
    expect(state.sent).toHaveLength(3);
  });

  it.each(['', ' TIMEOUT 900'])(
    'stops on every node once its client has left%s',
    async (option) => {
      const { run, start, state } = setup();
      await run(SEARCH);
      state.canceled = [];
      state.shard = () => new Promise(() => undefined);
      void start(SEARCH, { requester: { hasLeft: false } });
      const requester = { hasLeft: true };
      expect(await run(SEARCH + option, { requester })).toMatch(/^CANCELLED/);
      const { queryId } = state.sent.findLast((each) => each.requester?.hasLeft)?.work ?? {};
      expect(state.canceled).toEqual([1, 2].map((node) => [node, queryId]));
    },
  );

  it('stops its other parts once one has failed, and nothing after a success', async () => {
    const { run, state } = setup();
    await run(SEARCH);
    expect(state.canceled).toEqual([]);
    state.shard = ({ buckets }) =>
      buckets.first === 0 ? new RkvError('OVERLOADED', 'busy') : new Promise(() => undefined);
    expect(await run(SEARCH)).toBe('OVERLOADED busy');
    expect(state.canceled).toHaveLength(2);
  });

  it('is refused once it has queued for half of its time', async () => {
    const { run, start, state } = setup();
    await run(SEARCH);
    state.shard = () => new Promise(() => undefined);
    for (let i = 0; i < 8; i++) void start(`${SEARCH} LIMIT 0 5000`);
    expect(await run(`${SEARCH} LIMIT 0 5000`)).toMatch(/^OVERLOADED/);
  });

  it("does not queue behind another user's", async () => {
    const { run, start, state } = setup();
    await run(SEARCH);
    state.shard = ({ user }) =>
      user === 'mallory' ? new Promise(() => undefined) : found('order:0');
    for (let i = 0; i < 20; i++) void start(`${SEARCH} LIMIT 0 5000`, { user: 'mallory' });
    expect(await run(`${SEARCH} LIMIT 0 5000`, { user: 'alice' })).toContain('order:0');
  });

  it("may raise the node's timeout with TIMEOUT, but not its client's deadline", async () => {
    const { run, state } = setup();
    const deadline = 5000 as MonoMs;
    const requester = { hasLeft: false, isPatient: true };
    await run(`${SEARCH} TIMEOUT 999999`, { deadline, requester });
    expect(state.sent.at(-1)?.deadline).toBeGreaterThanOrEqual(60_000);
    expect(state.sent.at(-1)?.deadline).toBeLessThan(61_000);
    await run(`${SEARCH} TIMEOUT 999999`, { deadline });
    expect(state.sent.at(-1)?.deadline).toBe(deadline);
  });

  it("goes to every shard in the client's read mode, and reads the catalog only once", async () => {
    const { run, state } = setup();
    for (let i = 0; i < 2; i++) expect(await run(SEARCH, { read: LEASE })).toEqual(BOTH);
    expect(state.requests).toHaveLength(1);
    expect(state.sent.slice(2)).toMatchObject([
      { read: LEASE, work: { buckets: { first: 0, last: 127 } } },
      { read: LEASE, work: { buckets: { first: 128, last: 255 } } },
    ]);
  });

  it('reports no error that follows from an outdated definition', async () => {
    const { run, elsewhere } = setup();
    await run(SEARCH);
    elsewhere('FT.DROPINDEX orders', 'FT.CREATE orders SCHEMA total NUMERIC');
    expect(await run(`${SEARCH} SORTBY total`)).toEqual(BOTH);
    elsewhere('FT.DROPINDEX orders');
    expect(await run(SEARCH)).toBe('-orders: no such index');
    expect(await run('FT.INFO orders')).toBe('-Unknown index name');
    expect(await run('FT.DROPINDEX orders')).toBe('-Unknown Index name');
    elsewhere(CREATE);
    expect(await run(SEARCH)).toEqual(BOTH);
  });

  it('keeps no part from before a merge', async () => {
    const { run, state } = setup();
    state.shard = ({ buckets }) => {
      if (buckets.first === 0) return found(`up-to-${buckets.last}`);
      state.firstBuckets = [0];
      return handover('spans-shards');
    };
    expect(await run(SEARCH)).toEqual([1, 'up-to-255']);
  });

  it('sends the sums of the statistics to all shards, but only to rank words', async () => {
    const { run, state, elsewhere } = setup();
    elsewhere('FT.CREATE texts SCHEMA body TEXT');
    await run(SEARCH);
    const { shard } = state;
    const own = { documents: 2, length: 5, documentsByTerm: [1, 0] };
    state.shard = (work) => (work.kind === 'index-statistics' ? ok(own) : shard(work));
    const statisticsOf = async (query: string) => {
      state.sent = [];
      await run(`FT.SEARCH texts ${query}`);
      return state.sent.flatMap(({ work }) => (work.kind === 'search' ? [work.statistics] : []));
    };
    const sum = { documents: 4, length: 10, documentsByTerm: [2, 0] };
    expect(await statisticsOf('fox')).toEqual([sum, sum]);
    for (const query of ['fox SORTBY body', 'fox LIMIT 0 0', '-fox'])
      expect(await statisticsOf(query)).toEqual([null, null]);
    state.firstBuckets = [0];
    expect(await statisticsOf('fox')).toEqual([null]);
  });

  it('asks a shard again that has met locks', async () => {
    const { run, state } = setup();
    const { shard } = state;
    state.shard = (work) => (state.sent.length === 2 ? handover('shard-declined') : shard(work));
    expect(await run(SEARCH)).toEqual(BOTH);
    expect(state.sent).toHaveLength(3);
  });

  it('tries the replicas in turn while an index fills, and then reports the progress', async () => {
    const { run, state } = setup();
    state.firstBuckets = [0];
    state.shard = () => NOT_READY;
    expect(await run(SEARCH)).toMatch(/^NOT_READY index 'orders' is still being filled \(25%/);
    expect(state.sent.slice(0, 4).map((each) => each.firstReplica)).toEqual([undefined, 2, 3, 1]);
    expect(String(await run('FT.INFO orders'))).toMatch(/indexing,1,percent_indexed,0\.25/);
  });

  it('stops waiting for an index that has been dropped', async () => {
    const { run, state, elsewhere } = setup();
    state.shard = ({ buckets }) => {
      if (buckets.first === 0) return found('order:0');
      elsewhere('FT.DROPINDEX orders');
      return NOT_READY;
    };
    expect(await run(SEARCH)).toBe('-orders: no such index');
  });

  it('fails as a whole if one shard fails', async () => {
    const { run, state } = setup();
    const failed = answer({ outcome: 'failed', code: 'LIMIT', message: 'too broad' });
    state.shard = ({ buckets }) => (buckets.first === 0 ? found('order:0') : failed);
    expect(await run(SEARCH)).toBe('LIMIT too broad');
  });

  it('does not queue behind large searches, or those of another index', async () => {
    const { run, start, state, elsewhere } = setup();
    elsewhere('FT.CREATE other SCHEMA status TAG');
    await run(SEARCH);
    const { shard } = state;
    state.shard = () => new Promise(() => undefined);
    state.sent = [];
    for (let i = 0; i < 300; i++)
      for (const line of [`${SEARCH} LIMIT 0 5000`, 'FT.SEARCH other *']) void start(line);
    await new Promise(setImmediate);
    expect(state.sent).toHaveLength(2 * (8 + 300));
    state.shard = shard;
    expect(await run(SEARCH)).toEqual(BOTH);
  });

  it('limits the memory of its parts, and frees it', async () => {
    const memory = new MemoryBudget(4 * 1024 * 1024);
    const { run, state } = setup(memory);
    state.shard = () => found('order:1', Buffer.from('f'), Buffer.alloc(600_000));
    expect(await run('FT.SEARCH orders *')).toMatch(/^LIMIT the results of all shards exceed/);
    state.firstBuckets = [0];
    expect(await run('FT.SEARCH orders *')).toHaveLength(3);
    expect(memory.freeBytes).toBe(memory.sharedBytes);
  });
});

describe('FT.DROPINDEX with DD', () => {
  function withDocuments(count: number) {
    const context = setup();
    const { keyspace, state } = context;
    for (let i = 0; i < count; i++) keyspace.run('hset', `order:${i}`, 'status', 'open');
    const list = () =>
      keyspace
        .keys()
        .map((key) => ({ key, revision: (keyspace.run('rkv.revision', key) as number[])[0] }));
    state.firstBuckets = [0];
    state.shard = () => ok({ keys: list(), nextBucket: null });
    return { ...context, list };
  }

  it('spares a key that has been written since it was listed', async () => {
    const { run, state, keyspace, list } = withDocuments(300);
    state.shard = () => {
      const keys = list();
      keyspace.run('set', 'order:7', 'no longer a hash');
      return ok({ keys, nextBucket: null });
    };
    expect(await run('FT.DROPINDEX orders DD')).toBe('OK');
    expect(keyspace.keys()).toEqual(['order:7']);
    expect(await run('FT._LIST')).toEqual([]);
  });

  it('is refused in another database', async () => {
    const { run, keyspace } = withDocuments(3);
    const request = commandRequest({ ...parse('FT.DROPINDEX orders DD'), database: 1 });
    expect(await run(request)).toMatch(/only in database 0/);
    expect(keyspace.keys()).toHaveLength(3);
    expect(await run('FT._LIST')).toEqual(['orders']);
  });

  it('deletes nothing if an earlier try has found another index of that name', async () => {
    const { run, state, keyspace } = withDocuments(3);
    const earlierId = 95;
    state.catalogShard = ({ work }) => (work.isWrite ? earlierId : keyspace.execute(work));
    expect(await run('FT.DROPINDEX orders DD')).toBe('OK');
    expect(state.sent).toEqual([]);
  });

  it('deletes nothing that was listed after the index was replaced', async () => {
    const { run, state, keyspace, elsewhere, list } = withDocuments(3);
    state.shard = () => {
      elsewhere('FT.DROPINDEX orders', CREATE);
      return ok({ keys: list(), nextBucket: null });
    };
    expect(await run('FT.DROPINDEX orders DD')).toMatch(/^CONFLICT another request has dropped/);
    expect(keyspace.keys()).toHaveLength(3);
    expect(await run('FT._LIST')).toEqual(['orders']);
  });

  it('does not report success if another request drops the index halfway', async () => {
    const { run, state, keyspace, elsewhere, list } = withDocuments(3);
    state.shard = () => {
      if (list().length === 3) return ok({ keys: list().slice(1), nextBucket: 9 });
      elsewhere('FT.DROPINDEX orders');
      return NOT_READY;
    };
    expect(await run('FT.DROPINDEX orders DD')).toMatch(
      /^OUTCOME_UNKNOWN 2 documents were deleted before another request dropped the index/,
    );
    expect(keyspace.keys()).toHaveLength(1);
  });

  it('keeps the index if it fails halfway, and says so', async () => {
    const { run, state, list } = withDocuments(3);
    state.shard = () =>
      list().length === 3 ? ok({ keys: list().slice(1), nextBucket: 9 }) : NOT_READY;
    expect(await run('FT.DROPINDEX orders DD')).toMatch(/^OUTCOME_UNKNOWN 2 documents were/);
    expect(await run('FT._LIST')).toEqual(['orders']);
  });
});

describe('FT.ALTER', () => {
  const ALTER = 'FT.ALTER orders SCHEMA ADD color TAG note TEXT sum AS total NUMERIC';
  const isAltered = ({ index }: Work) => index.args.join(' ').includes('color');

  it.each([
    ['@status:{open} word', false],
    ['* RETURN 1 color', false],
    ['@color:{red}', true],
    ['-@note:word', true],
    ['* SORTBY color', true],
    ['* FILTER total 1 2', true],
    ['word INFIELDS 1 note', true],
    ['* RETURN 1 total', true],
  ])('sends %s to the new definition: %s', async (query, expected) => {
    const { run, state } = setup();
    const [, text, options] = /^(.*?)( [A-Z].*)?$/.exec(query)!;
    expect(await run(ALTER)).toBe('OK');
    const args = ['orders', text!, ...(options?.trim().split(' ') ?? [])];
    state.firstBuckets = [0];
    await run(commandRequest(command('ft.search', ...args)));
    expect(isAltered(state.sent.at(-1)!.work)).toBe(expected);
  });

  it('reports a complete index only after the switch', async () => {
    const { run, state, elsewhere } = setup();
    await run(ALTER);
    state.shard = () => ok({ ...FILLING, readyBuckets: 128, lastFailure: null });
    expect(String(await run('FT.INFO orders'))).toMatch(/color.*indexing,1,/);
    elsewhere(`RKV.FINISHALTER orders ${state.sent.at(-1)!.work.index.id}`);
    expect(String(await run('FT.INFO orders'))).toMatch(/color.*indexing,0,/);
  });
});

it('gives the shards the default dialect, unless the query has its own', async () => {
  const { run, state } = setup();
  state.searchDefaultDialect = 2;
  expect(await run('FT.SEARCH orders @other:{x}')).toMatch(/Unknown field/);
  expect(await run('FT.SEARCH orders @other:{x} NOCONTENT DIALECT 1')).toEqual(BOTH);
  expect(await run('FT.SEARCH orders @status:{$x} NOCONTENT PARAMS 2 x y')).toEqual(BOTH);
  expect(String((state.sent.at(-1)!.work as { args?: unknown }).args)).toContain('DIALECT,2');
});

it('needs cluster version 15 for what version 14 cannot read in the catalog', async () => {
  const { run, state } = setup();
  state.version = 14;
  for (const line of [
    'FT.ALIASADD current orders',
    'FT.ALTER orders SCHEMA ADD color TAG',
    'FT.CREATE open FILTER @n>1 SCHEMA n NUMERIC',
    'RKV.SETINDEX other ALIASES 1 current SCHEMA n NUMERIC',
  ])
    expect(await run(line)).toMatch(/needs cluster version 15/);
  expect(await run('FT.CREATE other SCHEMA n NUMERIC')).toBe('OK');
});

describe('permissions', () => {
  const user = (readKeys: string[], writeKeys: string[], ...rules: string[]) => ({
    authority: new Caller('ann', {
      rights: ['+@all', ...rules],
      readKeys,
      writeKeys,
      channels: [],
    }),
  });
  const DENIED = /^NOT_ALLOWED/;

  it('require read access to every key of every prefix', async () => {
    const { run, elsewhere } = setup();
    elsewhere('FT.CREATE both PREFIX 2 order: user: SCHEMA status TAG');
    const reader = user(['order:*'], []);
    expect(await run(SEARCH, reader)).toEqual(BOTH);
    expect(await run('FT._LIST', reader)).toEqual(['orders']);
    for (const line of ['FT.SEARCH both @nonsense:[', 'FT.INFO both'])
      expect(await run(line, reader)).toMatch(DENIED);
    expect(await run(SEARCH, user(['order:1*'], []))).toMatch(DENIED);
  });

  it('are checked again for an index that has been replaced', async () => {
    const { run, elsewhere } = setup();
    const reader = user(['order:*'], []);
    await run(SEARCH, reader);
    elsewhere('FT.DROPINDEX orders', 'FT.CREATE orders SCHEMA status TAG');
    expect(await run(SEARCH, reader)).toMatch(DENIED);
  });

  it('apply to the index behind an alias, and to both indexes when it moves', async () => {
    const { run, elsewhere } = setup();
    elsewhere('FT.CREATE users PREFIX 1 user: SCHEMA name TAG', 'FT.ALIASADD people users');
    const writer = user(['order:*'], ['order:*']);
    expect(await run('FT.ALIASADD current orders', user(['order:*'], []))).toMatch(DENIED);
    expect(await run('FT.ALIASADD current orders', writer)).toBe('OK');
    expect(await run('FT.SEARCH current * NOCONTENT', writer)).toEqual(BOTH);
    for (const line of [
      'FT.SEARCH people *',
      'FT.ALIASADD mine users',
      'FT.ALIASUPDATE current users',
      'FT.ALIASUPDATE people orders',
      'FT.ALIASDEL people',
      'FT.ALTER people SCHEMA ADD age NUMERIC',
      'FT.DROPINDEX people',
    ])
      expect(await run(line, writer), line).toMatch(DENIED);
    expect(await run('FT.DROPINDEX current', writer)).toBe('OK');
    expect(await run('FT._LIST')).toEqual(['users']);
  });

  it('do not extend to an index that replaces the authorized one', async () => {
    const { run, state, keyspace, elsewhere } = setup();
    state.catalogShard = ({ work }) => {
      if (work.isWrite) elsewhere('FT.DROPINDEX orders', 'FT.CREATE orders SCHEMA status TAG');
      return keyspace.execute(work);
    };
    const writer = user(['order:*'], ['order:*']);
    expect(await run('FT.ALTER orders SCHEMA ADD n NUMERIC', writer)).toMatch(/just replaced/);
  });

  it('require write access to create or drop an index, and DEL for DD', async () => {
    const { run } = setup();
    const reader = user(['order:*'], ['order:1*']);
    const writer = user(['order:*'], ['order:*'], '-del');
    const create = commandRequest(parse(CREATE));
    expect(reader.authority.checkRequest(create)?.message).toMatch(/starts with 'order:'/);
    expect(writer.authority.checkRequest(create)).toBeNull();
    expect(await run('FT.DROPINDEX orders', reader)).toMatch(DENIED);
    expect(await run('FT.DROPINDEX orders DD', writer)).toMatch(/'del' command/);
    expect(await run(batchRequest([commandRequest(parse('FT.DROPINDEX orders'))]), reader)).toMatch(
      /not allowed in a transaction/,
    );
    expect(await run('FT.DROPINDEX orders', writer)).toBe('OK');
  });
});

it('sends nothing below cluster version 14', async () => {
  const { run, state } = setup();
  state.version = 13;
  expect(await run(CREATE)).toMatch(/needs cluster version 14, but the cluster is at 13; upgrade/);
  expect(await run('FT._LIST')).toEqual([]);
  expect(await run(SEARCH)).toBe('-orders: no such index');
  expect(await run('FT.DROPINDEX orders DD')).toBe('-Unknown Index name');
  expect([...state.requests, ...state.sent]).toEqual([]);
});

it('reads no index while the cluster has nodes with the earlier format', async () => {
  const { run, state } = setup();
  state.version = 14;
  for (const line of [SEARCH, 'FT.INFO orders', 'FT.DROPINDEX orders DD'])
    expect(await run(line)).toMatch(
      /^NOT_READY search is paused until all nodes have been upgraded/,
    );
  expect(state.sent).toEqual([]);
  expect(await run('FT.DROPINDEX orders')).toBe('OK');
});
