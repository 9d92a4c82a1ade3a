/** `t` strings: sets, changes and removes TTLs, and reads close to the expiry time. */

import {
  buildCommand,
  buildExec,
  type ExpiryEvent,
  read,
  replyAt,
  replyCount,
  replyValue,
  write,
} from './operation.js';
import type { Mix, OperationGenerator, Workload } from './workload.js';

export const NO_EXPIRY = Number.POSITIVE_INFINITY;

/** Prefers a key that is close to its expiry. */
const pickKey = (workload: Workload): string =>
  (workload.below(2) === 0 ? workload.nearestExpiry('t') : null) ?? workload.key('t');

const set: OperationGenerator = (workload) => {
  const ttlMs = workload.ttl();
  const [key, value] = [workload.key('t'), workload.paddedValue()];
  workload.trackExpiry(key, ttlMs);
  const command = buildCommand('set', [key, value, 'PX', String(ttlMs)]);
  return write('set PX', command, { expiryEvents: [{ kind: 'write', key, value, ttlMs }] });
};

const get: OperationGenerator = (workload) => {
  const key = pickKey(workload);
  const expiryEvents = [{ kind: 'read', key, seen: replyValue } as const];
  return read('get of a key that expires', buildCommand('get', [key]), {
    expiryEvents,
  });
};

/** Usually spans shards, whose log times differ. */
const getTwo: OperationGenerator = (workload) => {
  const keys = [pickKey(workload), workload.key('t')];
  const expiryEvents = keys.map(
    (key, i): ExpiryEvent => ({
      kind: 'read',
      key,
      seen: (reply) => replyValue(replyAt(reply, i)),
    }),
  );
  return workload.below(2) === 0
    ? read('mget of keys that expire', buildCommand('mget', keys), { expiryEvents })
    : write('exec of keys that expire', buildExec(keys.map((key) => buildCommand('get', [key]))), {
        expiryEvents,
      });
};

const persist: OperationGenerator = (workload) => {
  const key = pickKey(workload);
  const expiryEvents: ExpiryEvent[] = [
    { kind: 'change', key, ttlMs: NO_EXPIRY, applied: (reply) => replyCount(reply) === 1 },
  ];
  return write('persist', buildCommand('persist', [key]), { expiryEvents });
};

const expire: OperationGenerator = (workload) => {
  const [key, ttlMs] = [pickKey(workload), workload.ttl()];
  workload.trackExpiry(key, ttlMs);
  const condition = workload.pick([[], ['NX'], ['XX'], ['GT'], ['LT']]);
  const command = buildCommand('pexpire', [key, String(ttlMs), ...condition]);
  const expiryEvents: ExpiryEvent[] = [
    { kind: 'change', key, ttlMs, applied: (reply) => replyCount(reply) === 1 },
  ];
  return write('expire', command, { expiryEvents });
};

const getex: OperationGenerator = (workload) => {
  const key = pickKey(workload);
  const ttlMs = workload.below(3) === 0 ? NO_EXPIRY : workload.ttl();
  const options = ttlMs === NO_EXPIRY ? ['PERSIST'] : ['PX', String(ttlMs)];
  const expiryEvents: ExpiryEvent[] = [
    { kind: 'read', key, seen: replyValue },
    { kind: 'change', key, ttlMs, applied: (reply) => reply !== null },
  ];
  return write('getex', buildCommand('getex', [key, ...options]), { expiryEvents });
};

const MIX: Mix = [
  [36, set],
  [75, get],
  [85, getTwo],
  [89, persist],
  [96, expire],
  [100, getex],
];

export const expiringStrings: OperationGenerator = (workload) => workload.sample(MIX);
