/** Redacts passwords from the arguments shown by MONITOR and SLOWLOG. */

import type { Args } from '../../kv/commands/spec.js';
import type { CommandInfo } from './commands/spec.js';

const REDACTED = Buffer.from('(redacted)');

export function redactSecrets({ spec }: CommandInfo, args: Args): Args {
  // A set keeps this linear: AUTH accepts any number of arguments, all of them secret.
  const secrets = new Set(spec.secrets?.(args));
  return secrets.size === 0 ? args : args.map((arg, i) => (secrets.has(i) ? REDACTED : arg));
}
