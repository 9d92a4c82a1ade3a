/**
 * Redis 7.2 commands that rkv does not support. A container command stands for all its subcommands.
 * The differential test fails if Redis has a command that is neither implemented nor listed here.
 */
export const MISSING: readonly { commands: readonly string[]; reason: string }[] = [
  {
    commands: ['acl|load'],
    reason: 'Users are stored in the cluster, not in a file.',
  },
  {
    commands: ['swapdb'],
    reason: 'Each stored key includes its database, so a swap would rewrite all of them.',
  },
  {
    commands: ['latency|graph'],
    reason: 'Use the dashboard, or the histograms at `/metrics`.',
  },
  {
    commands: [
      ...['memory|malloc-stats', 'memory|purge', 'module|load', 'module|loadex', 'module|unload'],
      ...['pfdebug', 'pfselftest', 'lolwut'],
    ],
    reason: "Specific to Redis's implementation.",
  },
  {
    commands: ['failover', 'replconf'],
    reason: 'Raft handles replication and failover.',
  },
  {
    commands: ['migrate', 'restore-asking'],
    reason: 'Use `rkv shard move` within a cluster, and DUMP and RESTORE between clusters.',
  },
  { commands: ['shutdown'], reason: 'Send SIGTERM to the node, or run `rkv cluster down`.' },
];
