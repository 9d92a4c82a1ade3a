/** Passwords come from files, because process arguments are visible to other local users. */
import { MAX_PASSWORD_BYTES } from '../api/users.js';
import { RkvError } from '../common/errors.js';
import { type Input, inputName, readText } from '../common/user-file.js';

/** Leaves room for a byte order mark and blank lines. */
const FILE_LIMIT = { of: 'a password file', maxBytes: 4 * MAX_PASSWORD_BYTES };

/** Throws `USAGE`, naming `source`, if the length is invalid. */
export function requirePasswordLength(password: string, source: string): string {
  if (password !== '' && Buffer.byteLength(password) <= MAX_PASSWORD_BYTES) return password;
  throw new RkvError(
    'USAGE',
    `${source} must contain a password of 1 to ${MAX_PASSWORD_BYTES} bytes`,
  );
}

/**
 * Returns a file's text without the blank lines around it. Spaces on the password's own line belong
 * to it, and so do the line ends within a password of several lines, as from `openssl rand -base64 64`.
 *
 * @throws {RkvError} `USAGE` or `LIMIT`.
 */
export async function readPasswordFile(input: Input): Promise<string> {
  const name = inputName(input);
  const text = await readText(input, FILE_LIMIT);
  if (text.includes('\0'))
    throw new RkvError(
      'USAGE',
      `${name} contains NUL bytes, as UTF-16 does; save it as UTF-8 text`,
    );
  return requirePasswordLength(text.replace(/^[ \t\r\n]*[\r\n]|[\r\n][ \t\r\n]*$/g, ''), name);
}
