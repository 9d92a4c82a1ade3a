/** Reads and writes a cluster's function libraries. */

import { bulk, isErrorReply, replyError } from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import type { Client } from '../../client/client.js';
import { RkvError } from '../../common/errors.js';
import { functionDump } from './rdb-file.js';

/** Returns the code of each library. */
export async function readLibraries(client: Client): Promise<Buffer[]> {
  const libraries = (await client.call('FUNCTION|LIST', ['WITHCODE'])) as [Buffer, Buffer][][];
  // The code is the last field.
  return libraries.map((fields) => fields.at(-1)?.[1] as Buffer);
}

/** Loads all libraries or none. Unlike separate loads, this lets a function move between them. */
export const restoreLibraries = (
  codes: readonly Buffer[],
  policy: 'FLUSH' | 'REPLACE',
): Command => ({
  name: 'function|restore',
  database: 0,
  args: [functionDump(codes), bulk(policy)],
});

/**
 * Passes the records on after loading the libraries, so that a refused library changes nothing.
 *
 * @param codes - May be filled by the reader of `records`, before its first record.
 * @param onDenied - Called if the user may not load libraries. The records follow unless this throws.
 * @throws {RkvError} `CONFLICT` if another library of the cluster has a function of the same name.
 */
export async function* afterLibraries<Item>(
  client: Client,
  codes: Buffer[],
  records: AsyncIterable<Item>,
  onDenied: (omission: string) => void,
): AsyncGenerator<Item> {
  const load = async (): Promise<void> => {
    const reply = await client.execute(restoreLibraries(codes.splice(0), 'REPLACE'));
    if (!isErrorReply(reply)) return;
    if (reply.code === 'NOT_ALLOWED')
      return onDenied(`the function libraries (${replyError(reply).message})`);
    if (!reply.text.includes('already exists')) throw replyError(reply);
    throw new RkvError('CONFLICT', `cannot load the function libraries: ${reply.text}`, {
      hint: 'find its library with rkv exec FUNCTION LIST, and remove that with FUNCTION DELETE',
    });
  };
  for await (const item of records) {
    if (codes.length > 0) await load();
    yield item;
  }
  if (codes.length > 0) await load();
}
