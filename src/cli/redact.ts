/** Keeps the password of a URL in an argument or variable out of everything that goes to stderr. */
import { REDACTED, redactUrls } from '../common/redact.js';

/** `scheme://user:password@host` or `scheme://password@host`, or without a scheme `user:password@host:port`. */
const WITH_SCHEME = /:\/\/(?:([^:/]*):|(?<=rediss?:\/\/)|(?=[^/]*@))(.+)@([^@:/,]*)/s;
const WITHOUT_SCHEME = /^(?:--[\w-]+=)?([^:/]*):(.+)@([^@:/,]+):\d+$/s;

/** Returns the length of the longest start of `password` for which `matches` holds, or 0. */
function longestMatch(password: string, matches: (length: number) => boolean): number {
  let length = password.length;
  while (length > 0 && !matches(length)) length--;
  return length;
}

/**
 * A message may hold only a piece of a URL, which `redactUrls` cannot recognize. For example, a list
 * of endpoints is split at commas, so `redis://ann:ab,cd@db` becomes `redis://ann:ab` and `cd@db`.
 * But the process knows its own arguments. So this hides any start of the password after `ann:`,
 * and any end of it before `@db`. Hiding every occurrence would garble a message, and thereby
 * reveal a password that is a common word.
 *
 * @param inputs - The text that the user has passed to this process.
 */
export function redact(
  message: string,
  inputs: readonly (string | undefined)[] = [...process.argv, ...Object.values(process.env)],
): string {
  let text = message;
  for (const input of inputs) {
    if (!input?.includes('@')) continue;
    const hasScheme = input.includes('://');
    const [, user, password, host] = (hasScheme ? WITH_SCHEME : WITHOUT_SCHEME).exec(input) ?? [];
    if (password === undefined) continue;
    const before = user === undefined ? '://' : `${hasScheme ? '/' : ''}${user}:`;
    const after = `@${host}`;
    const start = longestMatch(password, (n) => text.includes(before + password.slice(0, n)));
    if (start > 0)
      text = text.replaceAll(before + password.slice(0, start), () => before + REDACTED);
    const end = longestMatch(password, (n) => text.includes(password.slice(-n) + after));
    if (end > 0) text = text.replaceAll(password.slice(-end) + after, () => REDACTED + after);
  }
  return redactUrls(text);
}
