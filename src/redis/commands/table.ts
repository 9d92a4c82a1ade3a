/** The specs of all implemented RESP commands. */

import { BACKUP, CATEGORIES, CLUSTER_ADMIN } from '../../api/acl-rules.js';
import {
  NEWER_COMMANDS_CLUSTER_VERSION,
  SEARCH_CLUSTER_VERSION,
} from '../../api/cluster-versions.js';
import { needsClusterVersion } from '../../common/errors.js';
import type { RespSpec } from '../registry.js';
import { ACL } from './acl.js';
import { CLIENT } from './client.js';
import { CLUSTER, READ_MODE_SPECS } from './cluster.js';
import { COMMAND } from './command.js';
import { CONFIG, SEARCH_CONFIG } from './config.js';
import { CONNECTION_SPECS } from './connection.js';
import { withDataCommands } from './data.js';
import { DEBUG_SPEC } from './debug.js';
import { INFO_SPECS, MEMORY } from './info.js';
import { KEYSPACE_SPECS } from './keyspace.js';
import { LATENCY, SLOWLOG } from './latency.js';
import { PUBSUB_SPECS } from './pubsub.js';
import { sentinelPortSpecs } from './sentinel.js';
import { MODULE, REJECTED_SPECS, SERVER_SPECS } from './server.js';
import { TRANSACTION_SPECS } from './transactions.js';

/** The commands of the data ports. */
export const RESP_SPECS: readonly RespSpec[] = withDataCommands([
  ...CONNECTION_SPECS,
  ACL,
  COMMAND,
  CLIENT,
  CLUSTER,
  ...READ_MODE_SPECS,
  ...INFO_SPECS,
  CONFIG,
  SEARCH_CONFIG,
  ...REJECTED_SPECS,
  MODULE,
  ...SERVER_SPECS,
  SLOWLOG,
  LATENCY,
  MEMORY,
  DEBUG_SPEC,
  ...TRANSACTION_SPECS,
  ...KEYSPACE_SPECS,
  ...PUBSUB_SPECS,
]);

export const SENTINEL_PORT_SPECS = sentinelPortSpecs(RESP_SPECS);
const ALL_SPECS = [...RESP_SPECS, ...SENTINEL_PORT_SPECS];

/** Rules written for Redis often name commands that rkv lacks, such as `-shutdown`. */
const REDIS_ONLY = `acl|load failover latency|graph lolwut memory|malloc-stats memory|purge migrate
  module|load module|loadex module|unload pfdebug pfselftest replconf restore-asking
  shutdown swapdb`.split(/\s+/);

const SUBCOMMANDS = ALL_SPECS.flatMap((spec) =>
  spec.kind === 'container' ? spec.subcommands.map(({ name }) => `${spec.name}|${name}`) : [],
);
const CONTAINERS = new Set(SUBCOMMANDS.map((name) => name.split('|')[0]));
const RULE_TARGETS = new Set([
  ...['all', ...CATEGORIES].map((category) => `@${category}`),
  ...ALL_SPECS.filter(({ group }) => group !== 'rkv').map(({ name }) => name),
  ...SUBCOMMANDS,
  ...REDIS_ONLY,
  CLUSTER_ADMIN.name,
  BACKUP.name,
]);

/** See `CommandRuleCheck`. A misspelled denial must fail, since it would deny nothing. */
export function checkCommandRule(rule: string): string | null {
  if (RULE_TARGETS.has(rule.slice(1))) return null;
  const unknown = 'Unknown command or category name in ACL';
  const [, name = '', firstArg = ''] = /^\+([^@].*)\|(.*)$/s.exec(rule) ?? [];
  if (!RULE_TARGETS.has(name)) return unknown;
  if (name.includes('|')) return 'Allowing first-arg of a subcommand is not supported';
  if (!/^\S+$/.test(firstArg)) return 'Syntax error';
  return CONTAINERS.has(name) ? unknown : null;
}

/** The rules that name what a cluster version has added, newest first. */
const GATED_RULES: readonly (readonly [pattern: RegExp, version: number, subject: string])[] = [
  [
    /^.(increx|xnack|ft\.(aggregate|alias\w+|alter|config|cursor|tagvals))(\||$)/,
    NEWER_COMMANDS_CLUSTER_VERSION,
    'a rule for this command',
  ],
  [/^.(@search$|ft\.)/, SEARCH_CLUSTER_VERSION, 'a rule for search commands'],
];

/** Like `checkCommandRule`, for the rules that would keep an older node from changing their user. */
export function checkRuleVersion(rule: string, clusterVersion: number): string | null {
  for (const [pattern, version, subject] of GATED_RULES)
    if (clusterVersion < version && pattern.test(rule))
      return needsClusterVersion(subject, version, clusterVersion);
  return null;
}
