/** Decodes URLs as bytes. Fastify assumes UTF-8, but keys are arbitrary byte strings. */
import type { IncomingMessage } from 'node:http';
import { parse } from 'node:querystring';
import { UPSTASH_PATH } from '../../api/upstash.js';
import { RkvError } from '../../common/errors.js';

const UPSTASH_URL = new RegExp(`^${UPSTASH_PATH}(?:/([^?]*))?(?:\\?(.*))?$`);
/** A URL is split in one step. */
const MAX_URL_TOKENS = 1024;
const KEY_PATH = /^(\/v1\/(?:kv|increment)\/)([^?]*)/;

/** Returns a latin1 string, with one character per byte. */
const percentDecode = (text: string): string =>
  text.replace(/%([0-9a-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));

/** Parses a query string into latin1 strings. */
export const parseQuery = (query: string) =>
  parse(query, '&', '=', { decodeURIComponent: percentDecode });

export const isUpstashUrl = (url: string): boolean => UPSTASH_URL.test(url);

/** Hides a key or a Redis command from the router, which would split and decode it. */
export const maskPath = ({ url = '' }: IncomingMessage): string =>
  isUpstashUrl(url) ? UPSTASH_PATH : url.replace(KEY_PATH, '$1-');

function splitTokens(text: string, separator: RegExp): Buffer[] {
  const tokens = text === '' ? [] : text.split(separator, MAX_URL_TOKENS + 1);
  if (tokens.length > MAX_URL_TOKENS)
    throw new RkvError(
      'LIMIT',
      `the URL has more than ${MAX_URL_TOKENS} arguments; send them as a JSON array`,
    );
  return tokens.map((token) => Buffer.from(percentDecode(token), 'latin1'));
}

/**
 * Returns the path segments after the prefix of Upstash's protocol, and the query's names and values.
 *
 * @throws {RkvError} `LIMIT`, or `USAGE` for another spelling of the prefix or a token in the query.
 */
export function upstashTokens(url: string): { path: Buffer[]; query: Buffer[] } {
  const match = UPSTASH_URL.exec(url);
  if (match === null) throw new RkvError('USAGE', `the URL must start with ${UPSTASH_PATH}`);
  const [, path = '', query = ''] = match;
  // Upstash takes this parameter for the token. As an argument, it could be stored or logged.
  if (/(?:^|&)_token=/.test(query))
    throw new RkvError('USAGE', 'send the token only in the Authorization header, not as ?_token=');
  return { path: splitTokens(path, /\//), query: splitTokens(query.replaceAll('+', ' '), /[&=]/) };
}

/**
 * Returns the key of a request: the rest of its path or, if that is empty, the `key` parameter.
 * Browsers and proxies normalize `//` and `..` in a path, but leave the query alone.
 *
 * @throws {RkvError} `USAGE` unless there is exactly one key, or if it is badly encoded.
 */
export function requestKey(request: { originalUrl: string; query: { key?: string } }): Buffer {
  const encoded = KEY_PATH.exec(request.originalUrl)?.[2] ?? '';
  const { key } = request.query;
  if ((encoded === '') === (key === undefined))
    throw new RkvError('USAGE', 'pass the key either in the path or as ?key=');
  if (key !== undefined) return Buffer.from(key, 'latin1');
  if (/%(?![0-9a-f]{2})/i.test(encoded)) {
    throw new RkvError('USAGE', "the key has an invalid percent escape; write '%' as %25");
  }
  return Buffer.from(percentDecode(encoded), 'latin1');
}
