/**
 * Redis 7.0 commands that rkv does not support. A container command stands for all its subcommands.
 * The differential test fails if Redis has a command that is neither implemented nor listed here.
 */
export const MISSING: readonly { commands: readonly string[]; status: string }[] = [
  {
    commands: [
      ...['blmove', 'blmpop', 'blpop', 'brpop', 'brpoplpush', 'lindex', 'linsert', 'llen', 'lmove'],
      ...['lmpop', 'lpop', 'lpos', 'lpush', 'lpushx', 'lrange', 'lrem', 'lset', 'ltrim', 'rpop'],
      ...['rpoplpush', 'rpush', 'rpushx'],
    ],
    status: 'Planned: lists and blocking pops',
  },
  {
    commands: [
      ...['sadd', 'scard', 'sdiff', 'sdiffstore', 'sinter', 'sintercard', 'sinterstore'],
      ...['sismember', 'smembers', 'smismember', 'smove', 'spop', 'srandmember', 'srem', 'sscan'],
      ...['sunion', 'sunionstore'],
    ],
    status: 'Planned: sets',
  },
  {
    commands: [
      ...['bzmpop', 'bzpopmax', 'bzpopmin', 'geoadd', 'geodist', 'geohash', 'geopos', 'georadius'],
      ...['georadius_ro', 'georadiusbymember', 'georadiusbymember_ro', 'geosearch'],
      ...['geosearchstore', 'zadd', 'zcard', 'zcount', 'zdiff', 'zdiffstore', 'zincrby', 'zinter'],
      ...['zintercard', 'zinterstore', 'zlexcount', 'zmpop', 'zmscore', 'zpopmax', 'zpopmin'],
      ...['zrandmember', 'zrange', 'zrangebylex', 'zrangebyscore', 'zrangestore', 'zrank', 'zrem'],
      ...['zremrangebylex', 'zremrangebyrank', 'zremrangebyscore', 'zrevrange', 'zrevrangebylex'],
      ...['zrevrangebyscore', 'zrevrank', 'zscan', 'zscore', 'zunion', 'zunionstore'],
    ],
    status: 'Planned: sorted sets',
  },
  {
    commands: [
      ...['xack', 'xadd', 'xautoclaim', 'xclaim', 'xdel', 'xgroup', 'xinfo', 'xlen', 'xpending'],
      ...['xrange', 'xread', 'xreadgroup', 'xrevrange', 'xsetid', 'xtrim'],
    ],
    status: 'Planned: streams',
  },
  {
    commands: [
      ...['psubscribe', 'publish', 'pubsub', 'punsubscribe', 'spublish', 'ssubscribe', 'subscribe'],
      ...['sunsubscribe', 'unsubscribe'],
    ],
    status: 'Planned: pub/sub',
  },
  {
    commands: [
      ...['eval', 'eval_ro', 'evalsha', 'evalsha_ro', 'fcall', 'fcall_ro', 'function', 'script'],
    ],
    status: 'Planned: scripts',
  },
  { commands: ['acl'], status: 'Planned: users' },
  {
    commands: [
      ...['latency|graph', 'latency|histogram', 'memory|malloc-stats', 'memory|purge', 'lolwut'],
      'swapdb',
    ],
    status: 'Not planned',
  },
  {
    commands: [
      ...['bgrewriteaof', 'bgsave', 'failover', 'migrate', 'module', 'pfdebug', 'pfselftest'],
      ...['psync', 'replconf', 'replicaof', 'restore-asking', 'save', 'shutdown', 'slaveof'],
      'sync',
    ],
    status: 'Not applicable: rkv persists and replicates every write automatically',
  },
];
