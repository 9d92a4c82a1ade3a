/** Spec builders shared by SLOWLOG, LATENCY and MEMORY. */

import type { ContainerSpec, RunnableSpec } from '../registry.js';
import { withHelp } from './help.js';
import { localSpecBuilder } from './local-spec.js';

export const ADMIN_ACL = ['@admin', '@slow', '@dangerous'];
export const NODE_LOCAL_NOTE = 'Applies to this node only.';

export const admin = localSpecBuilder({
  group: 'server',
  flags: ['admin', 'loading', 'stale'],
  acl: ADMIN_ACL,
  complexity: 'O(N) with N entries',
  differs: NODE_LOCAL_NOTE,
});

interface Container {
  readonly name: string;
  readonly since: string;
  /** The Redis version that added the HELP subcommand. */
  readonly helpSince: string;
  readonly summary: string;
  readonly subcommands: readonly RunnableSpec[];
}

export const container = ({ helpSince, ...spec }: Container): ContainerSpec =>
  withHelp(
    {
      kind: 'container',
      arity: -2,
      flags: [],
      group: 'server',
      acl: ['@slow'],
      complexity: 'Depends on the subcommand',
      ...spec,
    },
    helpSince,
  );
