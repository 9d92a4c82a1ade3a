/** The file with the secret that nodes prove to each other, like MongoDB's key file. */
import { RkvError } from '../common/errors.js';
import { readText } from '../common/user-file.js';

/** A recorded handshake allows guessing offline. 32 hexadecimal digits are 128 bits. */
const MIN_SECRET_LENGTH = 32;
/** The old and the new one, during a rotation. */
const MAX_SECRETS = 2;
const LIMIT = { of: 'a peer secret file', maxBytes: 4096 };

/**
 * Returns the file's secrets, one per line. Blank lines and surrounding spaces do not count.
 *
 * @throws {RkvError} `USAGE` or `LIMIT`, with a message that never quotes the contents.
 */
export async function readPeerSecrets(path: string): Promise<string[]> {
  const lines = (await readText(path, LIMIT)).split(/[\r\n]/).map((line) => line.trim());
  const secrets = lines.filter((line) => line !== '');
  const problem = findProblem(secrets);
  if (problem === null) return secrets;
  throw new RkvError('USAGE', `the peer secret file ${path} ${problem}`, {
    hint: 'create it with `openssl rand -hex 32`, and give every node a copy',
  });
}

function findProblem(secrets: readonly string[]): string | null {
  if (secrets.length === 0) return 'is empty';
  if (secrets.length > MAX_SECRETS)
    return `has ${secrets.length} lines, but may hold at most ${MAX_SECRETS} secrets, one per line`;
  // A comment would otherwise be accepted as a secret.
  if (secrets.some((secret) => /^#|[^!-~]/.test(secret)))
    return 'may hold only secrets of printable ASCII characters, without spaces or comments';
  if (secrets.some((secret) => secret.length < MIN_SECRET_LENGTH))
    return `has a secret of fewer than ${MIN_SECRET_LENGTH} characters`;
  return null;
}
