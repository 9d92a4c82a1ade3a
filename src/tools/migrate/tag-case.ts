/**
 * Finds out whether a TAG field is CASESENSITIVE, which FT.INFO does not show before RediSearch 2.6.
 *
 * A field without that option indexes its tags in lowercase, so a tag such as `Open` in FT.TAGVALS proves
 * the option. If all tags are like `open`, a search for `OPEN` decides: it finds the same documents
 * without the option, and none with it.
 */

import { type ByteKey, fromByteKey, toByteKey } from '../../common/bytes.js';
import { type RedisConnection, unlessRefused } from './redis-source.js';

/** A tag is of no use if its documents have been deleted, or if it is a stop word. */
const MAX_PROBED_TAGS = 20;

/** INFO gives a version such as 2.4.6 as 20406. Those of valkey-search start with 1. */
export async function hidesFieldOptions({ call }: RedisConnection): Promise<boolean> {
  const modules = String(await unlessRefused(call('INFO', 'modules')));
  const version = Number(/^module:name=search(?:light)?,ver=(\d+)/m.exec(modules)?.[1]);
  return version >= 20_000 && version < 20_600;
}

const escapeTerm = (text: ByteKey): ByteKey => text.replace(/[^\w\x80-\xff]/g, '\\$&');

/** Returns null if no tag has letters, or if the server refuses the commands. */
export async function isCaseSensitive(
  { call }: RedisConnection,
  index: Buffer,
  field: ByteKey,
): Promise<boolean | null> {
  const values = await unlessRefused(call<Buffer[]>('FT.TAGVALS', index, fromByteKey(field)));
  const tags = (values ?? []).map((value) => toByteKey(value));
  if (tags.some((tag) => /[A-Z]/.test(tag))) return true;
  const countMatches = async (tag: ByteKey): Promise<number | undefined> => {
    const query = fromByteKey(`@${escapeTerm(field)}:{${escapeTerm(tag)}}`);
    return (await unlessRefused(call<[number]>('FT.SEARCH', index, query, 'LIMIT', 0, 0)))?.[0];
  };
  for (const tag of tags.filter((each) => /[a-z]/.test(each)).slice(0, MAX_PROBED_TAGS)) {
    const inUppercase = await countMatches(tag.replace(/[a-z]/g, (letter) => letter.toUpperCase()));
    const asIndexed = await countMatches(tag);
    if (asIndexed && inUppercase !== undefined) return inUppercase === 0;
  }
  return null;
}
