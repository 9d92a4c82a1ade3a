/** What MONITOR and SLOWLOG show of arguments: all but passwords, right or wrong ones. */

import type { Args } from './commands/row.js';
import type { Entry } from './registry.js';

const REDACTED = Buffer.from('(redacted)');

export function withoutSecrets({ row }: Entry, args: Args): Args {
  // a set: AUTH takes any number of words, and each is secret
  const secrets = new Set(row.secrets?.(args));
  return secrets.size === 0 ? args : args.map((arg, i) => (secrets.has(i) ? REDACTED : arg));
}
