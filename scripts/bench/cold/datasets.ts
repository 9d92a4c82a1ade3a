/** The kinds of data. A size counts records of 1 KB, so that all kinds hold about as many bytes. */
import assert from 'node:assert/strict';
import { randomBytes, randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { createPrng } from '../../../src/common/prng.js';
import type { Scope } from '../../lib/scope.js';
import { type CommandArgs, connectPool, isError, type RespClient } from '../resp-client.js';
import type { System } from './servers.js';

/** Enough that a compressed block rarely holds the same value twice. */
const DISTINCT_VALUES = 4093;
const RECORD_BYTES = 1000;
const ELEMENT_BYTES = 100;
const ELEMENTS_PER_COLLECTION = 2000;
const ELEMENTS_PER_COMMAND = 250;
const LOAD = { connections: 8, recordsPerBatch: 200, attempts: 10, timeoutMs: 60_000 };
const WORDS =
  'black white green steel cotton wooden small large chair table shirt bottle cable lamp cover shelf'.split(
    ' ',
  );

/** An order of about 1 KB, with the repeated field names and random IDs of typical JSON. */
export function createDocument(seed: number) {
  const { below } = createPrng(seed);
  const id = () => below(2 ** 32).toString(16);
  const words = (length: number) =>
    Array.from({ length }, () => WORDS[below(WORDS.length)]).join(' ');
  return {
    id: id() + id(),
    createdAt: new Date(1.7e12 + below(2 ** 32)).toISOString(),
    customer: { id: below(1e7), email: `${id()}@example.com`, locale: 'en-US' },
    total: below(1e5),
    items: Array.from({ length: 7 }, () => ({
      sku: id(),
      description: words(4),
      quantity: 1 + below(3),
      unitPrice: below(1e4),
      currency: 'USD',
      inStock: below(4) > 0,
    })),
  };
}

/** Reuses values, so that the load generator leaves the CPU to the servers. */
function pooled(create: (seed: number) => Buffer): (id: number) => Buffer {
  const values = Array<Buffer | undefined>(DISTINCT_VALUES);
  return (id) => (values[id % DISTINCT_VALUES] ??= create(id % DISTINCT_VALUES));
}

const document = pooled((seed) => Buffer.from(JSON.stringify(createDocument(seed))));
const anyId = () => randomInt(DISTINCT_VALUES);
const range = (length: number) => Array.from({ length }, (_, i) => i);
const FIELDS = range(RECORD_BYTES / ELEMENT_BYTES);
const fragment = (id: number, field: number) =>
  document(id).subarray(field * ELEMENT_BYTES, (field + 1) * ELEMENT_BYTES);

export const keyOf = (id: number): string => `key:${String(id).padStart(10, '0')}`;

export interface Dataset {
  readonly recordsPerKey: number;
  /** Creates the keys with these IDs. Safe to repeat. */
  create(ids: readonly number[]): CommandArgs[];
  /** The reply is neither null nor empty. */
  read(id: number): CommandArgs;
  /** Keeps the size of the data about the same. */
  write(id: number): CommandArgs;
}

const strings = (value: (id: number) => Buffer): Dataset => ({
  recordsPerKey: 1,
  create: (ids) => [['MSET', ...ids.flatMap((id) => [keyOf(id), value(id)])]],
  read: (id) => ['GET', keyOf(id)],
  write: (id) => ['SET', keyOf(id), value(anyId())],
});

export const STRINGS = strings(document);
/** The first byte is fixed, because `isError` would take a leading minus sign for an error. */
export const INCOMPRESSIBLE = strings(pooled(() => randomBytes(RECORD_BYTES).fill(0, 0, 1)));

export const HASHES: Dataset = {
  recordsPerKey: 1,
  create: (ids) =>
    ids.map((id) => ['HSET', keyOf(id), ...FIELDS.flatMap((i) => [`f${i}`, fragment(id, i)])]),
  read: (id) => ['HGETALL', keyOf(id)],
  write: (id) => ['HSET', keyOf(id), `f${randomInt(FIELDS.length)}`, fragment(anyId(), 0)],
};

export const DOCUMENTS: Dataset = {
  recordsPerKey: 1,
  create: (ids) => ids.map((id) => ['JSON.SET', keyOf(id), '$', document(id)]),
  read: (id) => ['JSON.GET', keyOf(id), '$.customer'],
  write: (id) => ['JSON.SET', keyOf(id), '$.total', anyId()],
};

/** Unique within a collection, because it includes the ID of a document. */
const element = (id: number, index: number) => fragment(id + index, 0);

type ElementArgs = (id: number, index: number) => CommandArgs;

const COLLECTION_TYPES: readonly {
  add: string;
  entry: ElementArgs;
  read: ElementArgs;
  write: ElementArgs;
}[] = [
  {
    add: 'HSET',
    entry: (id, i) => [i, element(id, i)],
    read: (id, i) => ['HGET', keyOf(id), i],
    write: (id, i) => ['HSET', keyOf(id), i, element(anyId(), i)],
  },
  {
    add: 'RPUSH',
    entry: (id, i) => [element(id, i)],
    read: (id, i) => ['LRANGE', keyOf(id), i, i + 9],
    write: (id, i) => ['LSET', keyOf(id), i, element(anyId(), i)],
  },
  {
    add: 'ZADD',
    entry: (id, i) => [i, element(id, i)],
    read: (id, i) => ['ZRANGEBYSCORE', keyOf(id), i, '+inf', 'LIMIT', 0, 10],
    write: (id, i) => ['ZINCRBY', keyOf(id), 1, element(id, i)],
  },
];
const typeOf = (id: number) => COLLECTION_TYPES[id % COLLECTION_TYPES.length]!;

function createCollection(id: number): CommandArgs[] {
  const { add, entry } = typeOf(id);
  const commands: CommandArgs[] = [['DEL', keyOf(id)]];
  for (let first = 0; first < ELEMENTS_PER_COLLECTION; first += ELEMENTS_PER_COMMAND)
    commands.push([
      add,
      keyOf(id),
      ...range(ELEMENTS_PER_COMMAND).flatMap((i) => entry(id, first + i)),
    ]);
  return commands;
}

export const COLLECTIONS: Dataset = {
  recordsPerKey: (ELEMENTS_PER_COLLECTION * ELEMENT_BYTES) / RECORD_BYTES,
  create: (ids) => ids.flatMap(createCollection),
  read: (id) => typeOf(id).read(id, randomInt(ELEMENTS_PER_COLLECTION)),
  write: (id) => typeOf(id).write(id, randomInt(ELEMENTS_PER_COLLECTION)),
};

/**
 * Returns the IDs below `keys`. Nine tenths come in storage order, which needs few compactions. The rest
 * follow in random order, so that the levels of the LSM tree overlap, as they do in a store that is in use.
 */
export function loadOrder(keys: number, partitionOf: System['partitionOf']): number[] {
  const { below } = createPrng(keys);
  const partitions: number[][] = [];
  const shuffled: number[] = [];
  for (let id = 0; id < keys; id++) {
    if (below(10) === 0) {
      // The inside-out Fisher-Yates shuffle.
      const position = below(shuffled.length + 1);
      shuffled.push(shuffled[position] ?? id);
      shuffled[position] = id;
    } else {
      const partition = partitionOf(keyOf(id));
      partitions[partition] ??= [];
      partitions[partition].push(id);
    }
  }
  return partitions.flat().concat(shuffled);
}

export interface LoadTarget {
  readonly scope: Scope;
  readonly system: System;
  /** Of the Redis port. */
  readonly address: string;
  readonly records: number;
}

export async function loadDataset(
  dataset: Dataset,
  { scope, system, address, records }: LoadTarget,
): Promise<void> {
  const ids = loadOrder(records / dataset.recordsPerKey, system.partitionOf);
  const batchKeys = Math.ceil(LOAD.recordsPerBatch / dataset.recordsPerKey);
  let next = 0;
  const progress = setInterval(
    () => console.error(`Loaded ${next} of ${ids.length} keys.`),
    15_000,
  );
  const runClient = async (connection: RespClient) => {
    while (next < ids.length) {
      const commands = dataset.create(ids.slice(next, next + batchKeys));
      next += batchKeys;
      for (let attempt = 1; ; attempt++) {
        const error = (await connection.pipeline(commands)).find(isError);
        if (error === undefined) break;
        assert(attempt < LOAD.attempts, `Loading failed: ${error}`);
        console.error(`Retrying after ${error}`);
        await sleep(500);
      }
    }
  };
  try {
    const pool = await connectPool(scope, address, LOAD.connections, LOAD.timeoutMs);
    await Promise.all(pool.map(runClient));
  } finally {
    clearInterval(progress);
  }
}
