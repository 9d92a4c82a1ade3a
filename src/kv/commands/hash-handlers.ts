/** The table of hash command handlers. */

import type { Handler } from '../apply/call.js';
import { hexpire, hpersist, hpexpiretime, hpttl } from './hash-expiry.js';
import { hgetall, hkeys, hrandfield, hscan, hvals } from './hash-reads.js';
import {
  hdel,
  hexists,
  hget,
  hgetdel,
  hgetex,
  hincrby,
  hincrbyfloat,
  hlen,
  hmget,
  hset,
  hsetex,
  hsetnx,
  hstrlen,
} from './hashes.js';
import { failed } from './replies.js';

const TOO_LARGE = failed('TOO_LARGE');

/** What a field takes to be looked up and written, in steps of `ExecutionBudget`. */
const STEPS_PER_FIELD = 128;

/** A command may name hundreds of thousands of fields, and its shard would wait for all of them. */
const bounded =
  (handler: Handler): Handler =>
  (keyspace, call) => {
    const fields = call.prefetches[0]?.elements?.length ?? 0;
    return keyspace.budget.reserveSteps(fields * STEPS_PER_FIELD)
      ? handler(keyspace, call)
      : TOO_LARGE;
  };

const HANDLERS: Readonly<Record<string, Handler>> = {
  hset,
  hsetnx,
  hget,
  hmget,
  hgetall,
  hkeys,
  hvals,
  hdel,
  hlen,
  hexists,
  hstrlen,
  hincrby,
  hincrbyfloat,
  hscan,
  hrandfield,
  hgetdel,
  hgetex,
  hsetex,
  hexpire,
  hpttl,
  hpexpiretime,
  hpersist,
};

export const HASH_HANDLERS = Object.fromEntries(
  Object.entries(HANDLERS).map(([name, handler]) => [name, bounded(handler)]),
);
