/**
 * Redis 7.2 commands that rkv does not support. A container command stands for all its subcommands.
 * The differential test fails if Redis has a command that is neither implemented nor listed here.
 */
export const MISSING: readonly { commands: readonly string[]; status: string }[] = [
  {
    commands: [
      'blmove',
      'blmpop',
      'blpop',
      'brpop',
      'brpoplpush',
      'bzmpop',
      'bzpopmax',
      'bzpopmin',
    ],
    status: 'Planned: blocking pops',
  },
  {
    commands: [
      ...['geoadd', 'geodist', 'geohash', 'geopos', 'georadius', 'georadius_ro'],
      ...['georadiusbymember', 'georadiusbymember_ro', 'geosearch', 'geosearchstore'],
    ],
    status: 'Not planned: geospatial indexes',
  },
  {
    commands: [
      ...['psubscribe', 'publish', 'pubsub', 'punsubscribe', 'spublish', 'ssubscribe', 'subscribe'],
      ...['sunsubscribe', 'unsubscribe'],
    ],
    status: 'Planned: pub/sub',
  },
  { commands: ['fcall', 'fcall_ro', 'function'], status: 'Not planned: use EVAL' },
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
