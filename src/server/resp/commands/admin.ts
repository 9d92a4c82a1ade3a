/** Spec builders shared by SLOWLOG, LATENCY and MEMORY. */
import { withHelp } from './help.js';
import { localRowsWith } from './local-rows.js';
import type { ContainerRow, RunnableRow } from './row.js';

export const ADMIN_ACL = ['@admin', '@slow', '@dangerous'];
export const HERE = 'Applies to this node only.';

export const admin = localRowsWith({
  group: 'server',
  flags: ['admin', 'loading', 'stale'],
  acl: ADMIN_ACL,
  complexity: 'O(N) with N entries',
  differs: HERE,
});

interface Container {
  readonly name: string;
  readonly since: string;
  /** The Redis version that added the HELP subcommand. */
  readonly helpSince: string;
  readonly summary: string;
  readonly subcommands: readonly RunnableRow[];
}

export const container = ({ helpSince, ...row }: Container): ContainerRow =>
  withHelp(
    {
      kind: 'container',
      arity: -2,
      flags: [],
      group: 'server',
      acl: ['@slow'],
      complexity: 'Depends on the subcommand',
      ...row,
    },
    helpSince,
  );
