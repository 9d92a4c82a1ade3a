/** Passwords come from files, because process arguments are visible to other local users. */
import { readFile } from 'node:fs/promises';
import { MAX_PASSWORD_BYTES } from '../api/users.js';
import { RkvError } from '../common/errors.js';

/** Drops one trailing newline. Throws `USAGE`, naming `source`, if the length is invalid. */
export function parsePassword(text: string, source: string): string {
  const password = text.replace(/\r?\n$/, '');
  if (password !== '' && Buffer.byteLength(password) <= MAX_PASSWORD_BYTES) return password;
  throw new RkvError(
    'USAGE',
    `${source} must contain a password of 1 to ${MAX_PASSWORD_BYTES} bytes`,
  );
}

export async function readPasswordFile(path: string): Promise<string> {
  const text = await readFile(path, 'utf8').catch((cause) => {
    throw new RkvError('USAGE', `cannot read the password file ${path} (${cause.code})`, { cause });
  });
  return parsePassword(text, path);
}
