/** Specs of keyspace-wide commands. */
import type { CommandSpec, OptionSpec } from './spec.js';

/** For routers: see `buckets.ts`. */
export const BUCKET_OPTIONS: readonly OptionSpec[] = [
  { word: 'FIRST', takes: 'integer', max: 255, help: 'only keys of buckets from this one on' },
  { word: 'LAST', takes: 'integer', max: 255, help: 'only keys of buckets up to this one' },
];

export const KEYSPACE_SPECS: readonly CommandSpec[] = [
  {
    name: 'walk',
    code: 38,
    access: 'read',
    positionals: [{ name: 'position', type: 'position' }],
    options: [
      { word: 'LIMIT', takes: 'integer', min: 1, help: 'looks at no more keys than these' },
      { word: 'TYPE', takes: 'bytes', help: 'only keys that hold this kind of value' },
      { word: 'PREFIX', takes: 'bytes', help: 'passes over keys that do not begin so' },
      { word: 'SLOT', takes: 'integer', max: 16_383, help: 'only keys of this slot' },
      {
        word: 'HASH',
        takes: 'integer',
        help: 'goes on behind the key with this hash; without one, from the bucket’s beginning',
      },
    ],
    routing: 'bucket',
    merge: 'only',
    reads: 'range',
    grows: false,
    help: 'Keys bucket by bucket from a place on (page: next is the place to go on from).',
  },
  {
    name: 'randomkey',
    code: 30,
    access: 'read',
    positionals: [{ name: 'seed', type: 'integer' }],
    options: BUCKET_OPTIONS,
    routing: 'shards',
    merge: 'random',
    reads: 'range',
    grows: false,
    help: 'A key that the seed, a random number, picks (bytes), or null.',
  },
  {
    name: 'flush',
    code: 32,
    access: 'write',
    positionals: [],
    options: [{ word: 'ALL', help: 'every database' }, ...BUCKET_OPTIONS],
    routing: 'shards',
    merge: 'sum',
    reads: 'meta',
    grows: false,
    help: 'Deletes all keys of a database at once, cleaned up behind (integer: how many).',
  },
  {
    name: 'dbsize',
    code: 31,
    access: 'read',
    positionals: [],
    options: BUCKET_OPTIONS,
    routing: 'shards',
    merge: 'sum',
    reads: 'counts',
    grows: false,
    help: 'How many keys a database has, expired ones too until they are gone (integer).',
  },
];
