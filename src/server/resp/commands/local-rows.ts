/** Builds subcommand specs from shared defaults. */
import type { LocalRow } from './row.js';

/** A subcommand's required fields, plus any overrides of the defaults. */
export type LocalFacts = Pick<LocalRow, 'name' | 'arity' | 'since' | 'summary' | 'handle'> &
  Partial<LocalRow>;

type Shared = Pick<LocalRow, 'group' | 'flags' | 'acl' | 'complexity'> & Partial<LocalRow>;

export const localRowsWith =
  (shared: Shared) =>
  (row: LocalFacts): LocalRow => ({ kind: 'local', ...shared, ...row });
