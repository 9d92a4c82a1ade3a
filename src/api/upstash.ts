/** Where and how clients of Upstash's REST protocol reach a node. */

/** The protocol's path prefix on the HTTP port. */
export const UPSTASH_PATH = '/upstash';

/** Returns a user's bearer token. A cluster without users accepts any. */
export const upstashToken = (user: string, password: string): string =>
  Buffer.from(`${user}:${password}`).toString('base64');
