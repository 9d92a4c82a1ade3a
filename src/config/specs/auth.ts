/** Access control. The users themselves are stored in the cluster. */
import type { OptionSpec } from '../option-spec.js';

export const AUTH_OPTIONS = {
  adminPasswordFile: {
    type: 'path',
    default: null,
    help: 'Require a login. If the cluster has no users, create `admin` with the password in this file.',
  },
  resetAdminPassword: {
    type: 'bool',
    default: false,
    help: 'At startup, give `admin` all rights and the password in adminPasswordFile.',
  },
} as const satisfies Record<string, OptionSpec>;
