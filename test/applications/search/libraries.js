/**
 * Exercises a library that needs FT.SEARCH: `node libraries.js NAME standalone|cluster URL`.
 * Deletes all data. Exits non-zero on failure. No query waits for a write to be indexed.
 */
import assert from 'node:assert/strict';
import { createClient, createCluster } from 'redis';

const [name, mode, url] = process.argv.slice(2);
const client = mode === 'cluster' ? createCluster({ rootNodes: [{ url }] }) : createClient({ url });

// LangGraph logs a failure of FT.CREATE, and carries on without the index.
console.error = (...args) => assert.fail(args.join(' '));

/** A text's vector counts these words. The last dimension keeps it from being zero. */
const TOPICS = ['cat', 'dog', 'fish'];
const embed = (text) => [...TOPICS.map((topic) => text.split(topic).length - 1), 0.1];
const embeddings = {
  embedQuery: async (text) => embed(text),
  embedDocuments: async (texts) => texts.map(embed),
};

function cosineDistance(textA, textB) {
  const [a, b] = [embed(textA), embed(textB)];
  return 1 - a.reduce((sum, x, i) => sum + x * b[i], 0) / (Math.hypot(...a) * Math.hypot(...b));
}

const assertClose = (actual, expected) =>
  assert.ok(Math.abs(actual - expected) < 1e-5, `${actual} is not ${expected}`);

async function langGraphStore() {
  const { RedisStore } = await import('@langchain/langgraph-checkpoint-redis/store');
  const store = new RedisStore(client, { index: { dims: 4, embed: embeddings } });
  const keysOf = async (...args) => (await store.search(...args)).map((item) => item.key);
  assert.equal(await store.get(['users'], 'none'), null, 'a missing index is an empty store');
  await store.setup();
  await store.setup();

  const ann = ['users', 'ann'];
  await store.put(ann, 'pet-1', { text: 'a cat', age: 3 });
  await store.put(ann, 'pet: {2}|@', { text: 'a dog and a cat', age: 5 });
  await store.put(['users', 'bob'], 'pet-1', { text: 'a fish', age: 1 });
  await store.put(['shops', 'north-east'], 'sign', { text: 'cat cat dog' });
  assert.deepEqual((await store.get(ann, 'pet-1')).value, { text: 'a cat', age: 3 });
  assert.equal((await store.get(ann, 'pet: {2}|@')).value.age, 5);
  assert.equal(await store.get(ann, 'pet'), null);
  assert.deepEqual(await keysOf(ann), ['pet: {2}|@', 'pet-1']);
  assert.deepEqual(await keysOf(['shops', 'north-east']), ['sign']);
  assert.deepEqual(await keysOf(['users'], { limit: 1, offset: 1 }), ['pet: {2}|@']);
  assert.deepEqual(await keysOf(['users'], { filter: { age: { $gt: 4 } } }), ['pet: {2}|@']);
  assert.deepEqual(await store.listNamespaces({ prefix: ['users'] }), [ann, ['users', 'bob']]);

  const similar = await store.search(['users'], { query: 'cat', limit: 2 });
  assert.deepEqual(
    similar.map((item) => item.value.text),
    ['a cat', 'a dog and a cat'],
  );
  assertClose(similar[1].score, 1 - cosineDistance('cat', 'a dog and a cat') / 2);
  assert.deepEqual(await keysOf([], { query: 'cat cat dog', limit: 1 }), ['sign']);

  // An update finds the old document with a query, so a stale index would leave duplicates.
  for (let age = 0; age < 20; age++) await store.put(ann, 'pet-1', { text: 'a cat', age });
  assert.equal((await store.get(ann, 'pet-1')).value.age, 19);
  await store.delete(['users', 'bob'], 'pet-1');
  const { totalDocuments, vectorDocuments } = await store.getStatistics();
  assert.deepEqual([totalDocuments, vectorDocuments], [3, 3]);
}

async function langGraphShallowSaver() {
  const { emptyCheckpoint, uuid6 } = await import('@langchain/langgraph-checkpoint');
  const { ShallowRedisSaver } = await import('@langchain/langgraph-checkpoint-redis/shallow');
  const saver = new ShallowRedisSaver(client);
  const ids = {};
  for (const [step, thread] of ['t-1', 't-2', 't-1'].entries()) {
    ids[thread] = uuid6(step);
    const checkpoint = { ...emptyCheckpoint(), id: ids[thread] };
    const metadata = { source: 'loop', step, parents: {} };
    await saver.put({ configurable: { thread_id: thread } }, checkpoint, metadata, {});
  }
  const list = async (filter) => {
    const found = [];
    for await (const tuple of saver.list({}, { filter })) found.push(tuple.checkpoint.id);
    return found;
  };
  assert.deepEqual((await list({ source: 'loop' })).sort(), Object.values(ids).sort());
  assert.deepEqual(await list({ step: 2 }), [ids['t-1']]);
  assert.deepEqual(await list({ step: 0 }), []);
}

const ALBUMS = {
  a: {
    artist: 'AC/DC & co.',
    title: 'Running with the wolves',
    year: 1980,
    genres: ['rock', 'hard rock'],
    isLive: true,
    released: new Date('1980-07-25'),
    studio: { longitude: -0.178, latitude: 51.532 },
    note: 'b',
  },
  b: {
    artist: 'Björk',
    title: 'Quiet wolves run',
    year: 1997,
    genres: ['pop'],
    isLive: false,
    released: new Date('1997-09-22'),
    studio: { longitude: -21.94, latitude: 64.146 },
    note: 'c',
  },
  c: {
    artist: 'Can',
    title: 'Future days',
    year: 1973,
    genres: ['rock'],
    isLive: false,
    note: 'a',
  },
};

async function redisOm(dataStructure) {
  const { EntityId, Repository, Schema, SearchError } = await import('redis-om');
  const fields = {
    artist: { type: 'string' },
    title: { type: 'text', sortable: true, weight: 2 },
    year: { type: 'number', sortable: true },
    genres: { type: 'string[]' },
    isLive: { type: 'boolean' },
    released: { type: 'date', sortable: true },
    studio: { type: 'point' },
    note: { type: 'text', indexed: false, sortable: true },
  };
  const open = (options) =>
    new Repository(
      new Schema(`album-${dataStructure}`, fields, { dataStructure, ...options }),
      client,
    );
  const albums = open();
  await albums.save('a', ALBUMS.a);
  await albums.createIndex();
  await albums.save('b', ALBUMS.b);
  await albums.save('c', ALBUMS.c);

  const where = (field) => albums.search().where(field);
  const inOrder = async (search) => (await search.return.allIds()).join('');
  const finds = async (search, expected) => {
    const ids = (await search.return.all()).map((album) => album[EntityId]);
    assert.equal(ids.sort().join(''), expected, search.query);
  };
  assert.deepEqual(
    Object.fromEntries(Object.entries(await where('year').eq(1980).return.first())),
    ALBUMS.a,
  );
  await finds(albums.search(), 'abc');
  await finds(where('artist').eq('ac/dc & co.'), 'a');
  await finds(where('artist').eq('BJÖRK'), 'b');
  await finds(where('artist').not.eq('Can'), 'ab');
  await finds(where('year').gt(1980), 'b');
  await finds(where('year').lte(1980), 'ac');
  await finds(where('year').not.between(1975, 1990), 'bc');
  await finds(where('genres').contains('hard rock'), 'a');
  await finds(where('genres').containsOneOf('pop', 'hard rock'), 'ab');
  await finds(where('isLive').false(), 'bc');
  await finds(where('released').before('1990-01-01'), 'a');
  await finds(
    where('studio').inRadius((circle) => circle.origin(-0.12, 51.5).radius(10).miles),
    'a',
  );
  await finds(where('title').match('runs wolves'), 'ab');
  await finds(where('title').match('fut*'), 'c');
  await finds(where('title').match('quiat', { fuzzyMatching: true }), 'b');
  await finds(where('title').matchExact('wolves run'), 'b');
  await finds(where('genres').contains('rock').and('isLive').false().or('year').gt(1990), 'bc');
  await finds(
    where('isLive')
      .false()
      .and((search) => search.where('year').lt(1975).or('year').eq(1980)),
    'c',
  );
  await finds(albums.searchRaw('@year:[1975 +inf] -@genres:{pop}'), 'a');
  await assert.rejects(where('title').matchExact('the wolves').return.all(), SearchError);

  assert.equal(await where('isLive').false().return.count(), 2);
  assert.equal(await inOrder(albums.search().sortDescending('year')), 'bac');
  assert.equal(await inOrder(albums.search().sortAscending('title')), 'cba');
  assert.equal(await inOrder(albums.search().sortAscending('note')), 'cab');
  assert.deepEqual(await albums.search().sortAscending('year').return.pageOfIds(1, 1), ['a']);
  assert.equal(await albums.search().return.minId('year'), 'c');

  // A changed schema makes `createIndex` drop the index and create it again.
  await open({ useStopWords: 'OFF' }).createIndex();
  await finds(where('title').matchExact('the wolves'), 'a');

  await albums.save('c', { ...ALBUMS.c, year: 2001 });
  await albums.remove('b');
  await finds(where('year').gt(1990), 'c');
  await albums.expire('c', 0);
  await finds(albums.search(), 'a');
  await albums.dropIndex();
  await albums.dropIndex();
}

const PETS = [
  { pageContent: 'a cat', metadata: { kind: 'small pet', price: 10, about: 'sleeps all day' } },
  { pageContent: 'a dog and a cat', metadata: { kind: 'pair', price: 25, about: 'playing games' } },
  { pageContent: 'a fish', metadata: { kind: 'small pet', price: 2, about: 'swims all day' } },
];

/** The library writes in MULTI, which a cluster client confines to one slot. */
const vectorStoreOptions = (indexName) => ({
  redisClient: client,
  indexName,
  keyPrefix: mode === 'cluster' ? `{${indexName}}:` : undefined,
});

async function langChainVectorStore() {
  const { RedisVectorStore } = await import('@langchain/redis');
  const store = new RedisVectorStore(embeddings, vectorStoreOptions('pets'));
  assert.equal(await store.checkIndexExists(), false);
  // Each call names its key after `num_docs`, so a low count would overwrite a document.
  for (const pet of PETS) await store.addDocuments([pet]);

  const found = await store.similaritySearchWithScore('cat', 5);
  assert.deepEqual(
    found.map(([{ pageContent, metadata }]) => ({ pageContent, metadata })),
    PETS,
  );
  for (const [{ pageContent }, distance] of found)
    assertClose(distance, cosineDistance('cat', pageContent));
  const texts = async (...args) =>
    (await store.similaritySearch(...args)).map((document) => document.pageContent);
  assert.deepEqual(await texts('dog', 1), ['a dog and a cat']);
  // The library escapes the quotes of its metadata, which joins them to a value's first and last word.
  assert.deepEqual(await texts('cat', 5, ['all', 'none']), ['a cat', 'a fish']);

  await store.delete({ ids: ['0'] });
  assert.deepEqual(await texts('cat', 1), ['a dog and a cat']);
  await store.delete({ deleteAll: true });
  assert.equal(await store.checkIndexExists(), false);
  assert.equal(await client.exists(`${store.keyPrefix}1`), 0);
}

async function langChainCustomSchema() {
  const { RedisVectorStore } = await import('@langchain/redis');
  const customSchema = {
    kind: { type: 'TAG' },
    price: { type: 'NUMERIC' },
    about: { type: 'TEXT' },
  };
  const store = new RedisVectorStore(embeddings, { ...vectorStoreOptions('custom'), customSchema });
  await store.addDocuments(PETS);
  const vector = await embeddings.embedQuery('cat');
  const prices = async (filter) =>
    (await store.similaritySearchVectorWithScoreAndMetadata(vector, 5, filter)).map(
      ([{ metadata }]) => Number(metadata.price),
    );
  assert.deepEqual(await prices({ kind: 'small pet', price: { min: 5 } }), [10]);
  assert.deepEqual(await prices({ kind: ['pair', 'small pet'], about: 'day' }), [10, 2]);
}

async function langChainFilters() {
  const { FluentRedisVectorStore, Geo, Num, Tag, Text } = await import('@langchain/redis');
  const customSchema = [
    { name: 'kind', type: 'tag' },
    { name: 'price', type: 'numeric' },
    { name: 'about', type: 'text' },
    { name: 'home', type: 'geo' },
  ];
  const pets = PETS.map(({ pageContent, metadata }, i) => ({
    pageContent,
    metadata: { ...metadata, home: [10 * i, 50] },
  }));
  const options = { ...vectorStoreOptions('filtered'), customSchema };
  const store = await FluentRedisVectorStore.fromDocuments(pets, embeddings, options);
  const finds = async (filter, prices) => {
    const found = await store.similaritySearch('cat', 5, filter);
    assert.deepEqual(
      found.map(({ metadata }) => metadata.price),
      prices,
      String(filter),
    );
  };
  assert.deepEqual((await store.similaritySearch('fish', 1))[0].metadata, pets[2].metadata);
  await finds(Tag('kind').eq('small pet'), [10, 2]);
  await finds(Tag('kind').ne(['small pet', 'other']), [25]);
  await finds(Num('price').gt(2).and(Num('price').ne(25)), [10]);
  await finds(Num('price').between(1, 5).or(Text('about').match('play')), [25, 2]);
  await finds(Text('about').eq('all day'), [10, 2]);
  await finds(Text('about').wildcard('sw*'), [2]);
  await finds(Text('about').fuzzy('sleap'), [10]);
  await finds(Geo('home').outside(10, 50, 100, 'km'), [10, 2]);
}

const LIBRARIES = {
  'langgraph-store': langGraphStore,
  'langgraph-shallow-saver': langGraphShallowSaver,
  'redis-om': () => Promise.all([redisOm('HASH'), redisOm('JSON')]),
  '@langchain/redis': () =>
    Promise.all([langChainVectorStore(), langChainCustomSchema(), langChainFilters()]),
};

await client.connect();
if (mode === 'cluster')
  for (const master of client.masters) await (await client.nodeClient(master)).flushAll();
else await client.flushAll();
await LIBRARIES[name]();
await client.disconnect();
