/** Builds subcommand specs from shared defaults. */
import type { LocalSpec } from '../registry.js';

/** A subcommand's required fields, plus any overrides of the defaults. */
export type LocalSpecInit = Pick<LocalSpec, 'name' | 'arity' | 'since' | 'summary' | 'handle'> &
  Partial<LocalSpec>;

type Defaults = Pick<LocalSpec, 'group' | 'flags' | 'acl' | 'complexity'> & Partial<LocalSpec>;

export const localSpecBuilder =
  (defaults: Defaults) =>
  (spec: LocalSpecInit): LocalSpec => ({ kind: 'local', ...defaults, ...spec });
