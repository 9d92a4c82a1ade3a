/**
 * A cohort of keys and a hash field that all expire in the same millisecond. Scripts look at it in
 * different ways, and must find all of it alive or none. A script that finds it alive may add to a tally,
 * so the tally is final once any client has seen the cohort expire.
 */
import { isErrorReply, type Reply } from '../../../src/api/reply.js';
import { buildCommand, read, replyAt, replyValue, replyValues, write } from './operation.js';
import type { Mix, OperationGenerator } from './workload.js';

/** In the first and the last shard. */
const MEMBERS = ['cohort:{b}', 'cohort:{a}'];
const HASH = 'cohort-hash{c}';
/** The cohort's expiry time. It does not expire itself. */
const DEADLINE = 'cohort-deadline{d}';
/** The cohort's unique name, and a `+` for each script that has found it alive. */
const TALLY = 'cohort-tally{a}';

const CREATE = `
if redis.call('exists', KEYS[1]) == 1 then return end
redis.call('set', KEYS[1], 1, 'px', ARGV[2])
redis.call('set', KEYS[2], 1, 'px', ARGV[2])
redis.call('hset', KEYS[3], 'kept', 1, 'member', 1)
redis.call('hpexpire', KEYS[3], ARGV[2], 'fields', 1, 'member')
redis.call('mset', KEYS[4], redis.call('pexpiretime', KEYS[1]), KEYS[5], ARGV[1])`;

const create: OperationGenerator = (workload) => {
  const keys = [...MEMBERS, HASH, DEADLINE, TALLY];
  const args = [workload.uniqueValue(), String(workload.pick([20, 50, 150, 400]))];
  return write('creation of a cohort', buildCommand('eval', [CREATE, '5', ...keys, ...args]), {});
};

/** Lua expressions that are 1 if the cohort is alive, and 0 if it has expired. */
const PROBES = {
  exists: `redis.call('exists', '${MEMBERS[0]}')`,
  get: `redis.call('get', '${MEMBERS[1]}') or 0`,
  pttl: `redis.call('pttl', '${MEMBERS[1]}') > 0 and 1 or 0`,
  field: `redis.call('hexists', '${HASH}', 'member')`,
  keys: "#redis.call('keys', 'cohort:*') / 2",
  scan: "#redis.call('scan', 0, 'match', 'cohort:*', 'count', 1000)[2] / 2",
  time: `now() < tonumber(redis.call('get', '${DEADLINE}') or 0) and 1 or 0`,
};

const inspect: OperationGenerator = (workload) => {
  const probes = Array.from({ length: 3 }, () => workload.pick(Object.entries(PROBES)));
  const isWrite = workload.below(3) > 0;
  const source = `
local function now() local t = redis.call('time') return t[1] * 1000 + t[2] / 1000 end
${workload.pick(['', 'for i = 1, 30000 do end'])}
local seen = {${probes.map(([, probe]) => `tostring(${probe})`).join(', ')}}
${isWrite ? `if seen[1] == '1' then redis.call('append', '${TALLY}', '+') end` : ''}
return seen`;
  const declared = [...MEMBERS, HASH, TALLY].filter(() => workload.below(4) === 0);
  const args = [source, String(declared.length), ...declared];
  const checkAtomic = (reply: Reply): string | null => {
    const seen = isErrorReply(reply) ? reply.text : replyValues(reply)?.join();
    if (seen === '0,0,0' || seen === '1,1,1') return null;
    return `no instant explains that ${probes.map(([name]) => name)} found ${seen}`;
  };
  return isWrite
    ? write('script on a cohort', buildCommand('eval', args), { checkAtomic })
    : read('read-only script on a cohort', buildCommand('eval_ro', args), { checkAtomic });
};

/** Reads one shard, and takes no locks. */
const observe: OperationGenerator = (workload) => {
  const checkAtomic = (reply: Reply): string | null => {
    const tally = replyValue(replyAt(reply, 1));
    if (replyAt(reply, 0) !== null || typeof tally !== 'string') return null;
    const earlier = workload.lastSeen(TALLY);
    workload.remember(TALLY, { value: tally });
    const isSameCohort = earlier.split('+')[0] === tally.split('+')[0];
    return isSameCohort && earlier !== tally
      ? `the tally was ${earlier} and ${tally} after its cohort had expired`
      : null;
  };
  const command = buildCommand('mget', [MEMBERS[1] as string, TALLY]);
  return read('read of a cohort', command, { checkAtomic });
};

const MIX: Mix = [
  [25, create],
  [65, inspect],
  [100, observe],
];

/** Usually stays with the cohort for the client's next operation, since a cohort is short-lived. */
export const instants: OperationGenerator = (workload) => {
  if (workload.below(4) > 0) workload.setFollowUp(instants);
  return workload.sample(MIX);
};
