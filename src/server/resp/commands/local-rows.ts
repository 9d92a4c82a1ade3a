/** For the subcommands of a container: what is alike in all of them is said once. */
import type { LocalRow } from './row.js';

/** What a row says itself; of what it shares with its neighbours only where it differs. */
export type LocalFacts = Pick<LocalRow, 'name' | 'arity' | 'since' | 'summary' | 'handle'> &
  Partial<LocalRow>;

type Shared = Pick<LocalRow, 'group' | 'flags' | 'acl' | 'complexity'> & Partial<LocalRow>;

export const localRowsWith =
  (shared: Shared) =>
  (row: LocalFacts): LocalRow => ({ kind: 'local', ...shared, ...row });
