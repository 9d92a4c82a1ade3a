/** The values that the `commands` scenario works on. Every system gets the same bytes. */
import { createPrng, type Prng } from '../../../src/common/prng.js';

/** Arguments are separated by spaces, unless one contains a space. Each character is one byte. */
export type Command = string | readonly string[];

export const EPOCH_MS = 1_700_000_000_000;
const ELEMENTS_PER_LOAD = 1000;
const STRING_BYTES_PER_ELEMENT = 5;
/** The length of the pipeline of a command that takes one element at a time. */
export const CALLS = 20;

export const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));

/** Commands that append `count` items to `prefix`, in batches that no system finds long. */
export const inBatches = (prefix: string, count: number, item: (i: number) => string): string[] =>
  times(Math.ceil(count / ELEMENTS_PER_LOAD), (batch) => {
    const first = batch * ELEMENTS_PER_LOAD;
    const items = times(Math.min(ELEMENTS_PER_LOAD, count - first), (i) => item(first + i));
    return `${prefix} ${items.join(' ')}`;
  });

const hex = (random: Prng, digits: number): string =>
  times(digits, () => random.below(16).toString(16)).join('');

function shuffled(random: Prng, count: number): number[] {
  const order = times(count, (i) => i);
  for (let i = count - 1; i > 0; i--) {
    const j = random.below(i + 1);
    [order[i], order[j]] = [order[j]!, order[i]!];
  }
  return order;
}

/** Elements 0 to `size - 1` are stored. Those up to `2 * size - 1` are for cases that add some. */
export class Dataset {
  readonly size: number;
  /** The number of elements for a command that takes a count or a list. */
  readonly batch: number;
  /** A string of five bytes per element. */
  readonly text: string;
  readonly #ids: readonly string[];
  readonly #order: readonly number[];
  readonly #note: string;
  readonly #groups: number;

  /** The seed decides the contents, the lengths of IDs and jobs, and the elements that cases pick. */
  constructor(seed: number, size: number) {
    const random = createPrng(seed);
    const idDigits = 16 + random.below(17);
    this.#note = hex(random, random.below(64));
    this.#groups = 50 + random.below(100);
    this.size = size;
    this.batch = Math.floor(size / 4);
    this.#ids = times(2 * size, () => hex(random, idDigits));
    this.#order = shuffled(random, size);
    this.text = hex(random, STRING_BYTES_PER_ELEMENT * size);
  }

  id = (i: number): string => this.#ids[i]!;
  /** The i-th stored element in a random order. */
  pick = (i: number): number => this.#order[i]!;
  pickedId = (i: number): string => this.id(this.pick(i));
  newId = (i: number): string => this.id(this.size + i);
  key = (i: number): string => `@session:g${i % this.#groups}:${this.id(i)}`;
  pickedKey = (i: number): string => this.key(this.pick(i));
  /** The element that the list has at an index. Every twentieth is the same. */
  listItem = (i: number): string => this.job(i % 20 === 0 ? 0 : i);
  scored = (i: number): string => `${EPOCH_MS + i} ${this.id(i)}`;
  /** Sorts in the order of `i`. */
  path = (i: number): string => `/catalog/products/${String(i).padStart(6, '0')}/${this.id(i)}`;
  entryId = (i: number): string => `${EPOCH_MS + i}-0`;
  /** A longitude and a latitude, within a square of one degree. */
  position = (i: number): string => {
    const fraction = (start: number) => Number.parseInt(this.id(i).slice(start, start + 4), 16);
    return `${13 + fraction(0) / 2 ** 16} ${52 + fraction(4) / 2 ** 16}`;
  };
  /** About 200 bytes, of which the first 100 are the same in every job. */
  job = (i: number): string =>
    `{"class":"Notifications::DeliverEmailJob","queue":"default","retry":true,"template":"order_confirmation","jid":"${this.id(i)}","created_at":${EPOCH_MS + i},"note":"${this.#note}"}`;

  /** Joins a batch of items into arguments. */
  many(item: (i: number) => string): string {
    return times(this.batch, item).join(' ');
  }

  /** A JSON document of about ten bytes per element. Its names are sorted, as Kvrocks returns them. */
  get document(): string {
    const count = Math.floor(this.size / 10);
    return JSON.stringify({
      active: true,
      index: Object.fromEntries(times(count, (i) => [`k${String(i).padStart(6, '0')}`, i])),
      items: times(count, (i) => ({ id: this.id(i), price: this.pick(i), tags: ['a', 'b'] })),
      name: 'catalog',
      numbers: times(count, this.pick),
      visits: 1,
    });
  }
}

/** How to create each value, by the name of its key, or by the prefix of its keys. */
export const VALUES: Readonly<Record<string, (data: Dataset) => Command[]>> = {
  session: (d) => inBatches('MSET', d.size, (i) => `${d.key(i)} ${d.job(i)}`),
  text: (d) => times(CALLS, (i) => `SET @text:${i} ${d.text}`),
  hash: (d) => inBatches('HSET @hash', d.size, (i) => `${d.id(i)} ${d.job(i)}`),
  list: (d) => inBatches('RPUSH @list', d.size, d.listItem),
  numbers: (d) => inBatches('RPUSH @numbers', d.size, (i) => String(d.pick(i))),
  refs: (d) => inBatches('RPUSH @refs', d.size, (i) => d.pickedKey(i).replace('@session:', '')),
  set: (d) => inBatches('SADD @set', d.size, d.id),
  set2: (d) => inBatches('SADD @set2', d.size, (i) => d.id(i + 2 * d.batch)),
  zset: (d) => inBatches('ZADD @zset', d.size, d.scored),
  zset2: (d) => inBatches('ZADD @zset2', d.size, (i) => `${d.pick(i)} ${d.id(i + 2 * d.batch)}`),
  paths: (d) => inBatches('ZADD @paths', d.size, (i) => `0 ${d.path(i)}`),
  geo: (d) => inBatches('GEOADD @geo', d.size, (i) => `${d.position(i)} ${d.id(i)}`),
  hll: (d) => inBatches('PFADD @hll', d.size, d.id),
  hll2: (d) => inBatches('PFADD @hll2', d.size, (i) => d.id(i + 2 * d.batch)),
  // Kvrocks accepts most bit commands only on a key that SETBIT has created.
  bits: (d) => bitmap('@bits', d, 0),
  bits2: (d) => bitmap('@bits2', d, 1),
  stream: (d) => [
    'MULTI',
    ...times(d.size, (i) => [
      ...(i > 0 && i % ELEMENTS_PER_LOAD === 0 ? ['EXEC', 'MULTI'] : []),
      `XADD @stream ${d.entryId(i)} job ${d.job(i)}`,
    ]).flat(),
    'EXEC',
    'XGROUP CREATE @stream workers 0',
  ],
  json: (d) => [`JSON.SET @json $ ${d.document}`],
};

/** A bitmap of 40 bits per element, with one word in every KiB filled. */
function bitmap(key: string, { size, pick }: Dataset, variant: number): string[] {
  const words = times(Math.ceil(size / 200), (i) => `SET u32 ${8000 * i} ${pick(2 * i + variant)}`);
  return [`SETBIT ${key} ${40 * size} 1`, `BITFIELD ${key} ${words.join(' ')}`];
}
