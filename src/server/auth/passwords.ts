/** Password hashing with scrypt (RFC 7914). */
import { createHash, randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { promisify } from 'node:util';
import { MAX_PASSWORD_BYTES } from '../../api/users.js';
import { RkvError } from '../../common/errors.js';
import { FairQueue } from '../fair-queue.js';

/** 32 MiB and roughly 100 ms per hash. The prefix records this, so that it can be raised. */
const COST = { N: 2 ** 15, r: 8, p: 1, maxmem: 64 * 1024 * 1024 };
const PREFIX = 'scrypt:15:8:1:';
/** Marks a hash of the password's SHA-256 digest, which is all that the rule `#digest` supplies. */
const OF_DIGEST = ':sha256';
const SALT_BYTES = 16;
const KEY_BYTES = 32;
const MAX_QUEUED = 1024;
/** The host name under which changes to users wait in the fair queue. */
const ADMIN_HOST = '';

const format = (salt: Buffer, key: Buffer): string =>
  PREFIX + Buffer.concat([salt, key]).toString('base64url') + OF_DIGEST;

/** A password, or only its SHA-256 digest. */
export type Secret = Uint8Array | { readonly digest: Uint8Array };

const digestOf = (secret: Secret): Uint8Array =>
  'digest' in secret ? secret.digest : createHash('sha256').update(secret).digest();

/** Checked in place of a missing user's hash, so that timing does not reveal which users exist. */
export const DUMMY_HASH = format(Buffer.alloc(SALT_BYTES), Buffer.alloc(KEY_BYTES));

export const isPasswordHash = (text: string): boolean =>
  text.startsWith(PREFIX) && /^[\w-]{64}(:sha256)?$/.test(text.slice(PREFIX.length));

export const tooManyLogins = (): RkvError =>
  new RkvError('OVERLOADED', 'too many logins are in progress; retry later');

/** Computes one hash at a time, because the WAL and LevelDB use the same thread pool. */
export class PasswordHasher {
  readonly #queue = new FairQueue(1, MAX_QUEUED);
  #isClosed = false;

  /** @throws {RkvError} `USAGE` for an empty or very long password, or `OVERLOADED`. */
  async hash(password: Secret): Promise<string> {
    if ('length' in password && (password.length === 0 || password.length > MAX_PASSWORD_BYTES))
      throw new RkvError('USAGE', `a password must have 1 to ${MAX_PASSWORD_BYTES} bytes`);
    const salt = randomBytes(SALT_BYTES);
    return format(salt, await this.#derive(digestOf(password), salt, ADMIN_HOST));
  }

  /** Returns the hash that the password matches, or null. Rejects with `OVERLOADED`. */
  async findMatch(
    password: Secret,
    hashes: readonly string[],
    host = ADMIN_HOST,
  ): Promise<string | null> {
    for (const hash of hashes) {
      const input = hash.endsWith(OF_DIGEST) ? digestOf(password) : password;
      if ('digest' in input) continue;
      // scrypt pads its input with zeros, so without the digest, 'pw' and 'pw\0' have the same hash.
      if (!hash.endsWith(OF_DIGEST) && input.at(-1) === 0) continue;
      const stored = Buffer.from(hash.slice(PREFIX.length).replace(OF_DIGEST, ''), 'base64url');
      const key = await this.#derive(input, stored.subarray(0, SALT_BYTES), host);
      if (timingSafeEqual(key, stored.subarray(SALT_BYTES))) return hash;
    }
    return null;
  }

  /** Rejects the hashes that have not started, so that a shutdown does not wait for them. */
  close(): void {
    this.#isClosed = true;
  }

  async #derive(password: Uint8Array, salt: Buffer, host: string): Promise<Buffer> {
    const scryptAsync = promisify<Uint8Array, Buffer, number, typeof COST, Buffer>(scrypt);
    const key = await this.#queue.run(host, async () =>
      this.#isClosed ? null : scryptAsync(password, salt, KEY_BYTES, COST),
    );
    if (key === null) throw tooManyLogins();
    return key;
  }
}
