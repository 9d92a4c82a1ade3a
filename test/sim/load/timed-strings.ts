/** `t` strings: sets, changes and removes TTLs, and reads close to the expiry time. */
import type { Draft, Load } from './load.js';
import type { Mix } from './mixes.js';
import { commandOf, contentOf, countOf, type DueLine, read, write } from './operation.js';

export const FOR_EVER = Number.POSITIVE_INFINITY;

/** Prefers a key that is close to its expiry. */
const keyNearlyDue = (load: Load): string =>
  (load.below(2) === 0 ? load.nearlyDue('t') : null) ?? load.key('t');

const set: Draft = (load) => {
  const ttlMs = load.ttl();
  const [key, value] = [load.key('t'), load.fresh()];
  load.expires(key, ttlMs);
  const command = commandOf('set', [key, value, 'PX', String(ttlMs)]);
  return write('set PX', command, { dues: [{ kind: 'write', key, value, ttlMs }] });
};

const get: Draft = (load) => {
  const key = keyNearlyDue(load);
  const dues = [{ kind: 'read', key, seen: contentOf } as const];
  return read('get of a key that expires', commandOf('get', [key]), { dues });
};

const persist: Draft = (load) => {
  const key = keyNearlyDue(load);
  const dues: DueLine[] = [
    { kind: 'change', key, ttlMs: FOR_EVER, applied: (reply) => countOf(reply) === 1 },
  ];
  return write('persist', commandOf('persist', [key]), { dues });
};

const expire: Draft = (load) => {
  const [key, ttlMs] = [keyNearlyDue(load), load.ttl()];
  load.expires(key, ttlMs);
  const condition = load.pick([[], ['NX'], ['XX'], ['GT'], ['LT']]);
  const command = commandOf('expire', [key, 'PX', String(ttlMs), ...condition]);
  const dues: DueLine[] = [
    { kind: 'change', key, ttlMs, applied: (reply) => countOf(reply) === 1 },
  ];
  return write('expire', command, { dues });
};

const getex: Draft = (load) => {
  const key = keyNearlyDue(load);
  const ttlMs = load.below(3) === 0 ? FOR_EVER : load.ttl();
  const words = ttlMs === FOR_EVER ? ['PERSIST'] : ['PX', String(ttlMs)];
  const dues: DueLine[] = [
    { kind: 'read', key, seen: contentOf },
    { kind: 'change', key, ttlMs, applied: ({ kind }) => kind === 'item' },
  ];
  return write('getex', commandOf('getex', [key, ...words]), { dues });
};

const MIX_OF_TIMED: Mix = [
  [36, set],
  [85, get],
  [89, persist],
  [96, expire],
  [100, getex],
];

export const timedStrings: Draft = (load) => load.from(MIX_OF_TIMED);
