/**
 * Command tips, matching Redis 8. They tell cluster clients which nodes to send a command to and
 * how to combine the replies.
 */
const ANY_OUTPUT = 'nondeterministic_output';
const ANY_ORDER = 'nondeterministic_output_order';
const ALL_NODES = 'request_policy:all_nodes';
const ALL_SHARDS = 'request_policy:all_shards';
const BY_SHARD = 'request_policy:multi_shard';
const ALL_SUCCEED = 'response_policy:all_succeeded';
const SUM = 'response_policy:agg_sum';
const MIN = 'response_policy:agg_min';
const SPECIAL = 'response_policy:special';

const GROUPS: readonly (readonly [tips: readonly string[], names: string])[] = [
  [[ALL_SHARDS, ALL_SUCCEED], 'ping flushall flushdb'],
  [[ALL_SHARDS, SUM], 'dbsize'],
  [[ALL_SHARDS, MIN], 'wait waitaof'],
  [[ALL_SHARDS, ANY_ORDER], 'keys'],
  [[ANY_OUTPUT, ALL_SHARDS, SPECIAL], 'info memory|doctor memory|stats randomkey'],
  [[ANY_OUTPUT, 'request_policy:special', SPECIAL], 'scan'],
  [[BY_SHARD], 'mget'],
  [[BY_SHARD, ALL_SUCCEED], 'mset'],
  [[BY_SHARD, SUM], 'del exists touch unlink'],
  [
    [ALL_NODES, ALL_SUCCEED],
    'client|setinfo client|setname config|resetstat config|rewrite config|set slowlog|reset',
  ],
  [[ALL_NODES, ALL_SUCCEED], 'acl|setuser acl|deluser acl|save'],
  [[ALL_NODES, SUM], 'latency|reset'],
  [[ANY_OUTPUT, ALL_NODES], 'slowlog|get'],
  [[ANY_OUTPUT, ALL_NODES, SUM], 'slowlog|len'],
  [[ANY_OUTPUT, ALL_NODES, SPECIAL], 'latency|doctor latency|history latency|latest'],
  [[ANY_ORDER], 'command command|docs command|info command|list hgetall hkeys hvals'],
  [[ANY_ORDER], 'sdiff sinter smembers sunion'],
  [[ANY_OUTPUT], 'spop srandmember sscan zrandmember zscan xadd xautoclaim xclaim xpending xtrim'],
  [
    [ANY_OUTPUT],
    'client|info client|list cluster|count-failure-reports cluster|getkeysinslot cluster|info ' +
      'cluster|links cluster|myshardid cluster|nodes cluster|replicas cluster|shards ' +
      'cluster|slaves cluster|slots dump hpttl hrandfield hscan httl lastsave object|encoding ' +
      'object|freq object|idletime object|refcount pttl time ttl',
  ],
];

const TIPS = new Map(
  GROUPS.flatMap(([tips, names]) => names.split(' ').map((name) => [name, tips])),
);

export const commandTips = (fullName: string): readonly string[] => TIPS.get(fullName) ?? [];
