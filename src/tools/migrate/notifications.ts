/** Carries the setting `notify-keyspace-events` over to rkv, since an application may rely on the events. */
import { formatEventFlags, parseEventFlags } from '../../api/keyspace-events.js';
import type { Client } from '../../client/client.js';
import type { RkvError } from '../../common/errors.js';
import { type RedisMaster, withRedis } from './redis-source.js';

const SETTING = 'notifyKeyspaceEvents';

/** Returns the letters that any master has set, or null if a master refuses to tell. */
async function readLetters(masters: readonly RedisMaster[]): Promise<string[] | null> {
  const reads = masters.map((master) =>
    withRedis(master, ({ call }) => call<Buffer[]>('CONFIG', 'GET', 'notify-keyspace-events')),
  );
  return Promise.all(reads).then(
    (replies) => [...new Set(replies.map(([, value]) => String(value ?? '')).join(''))],
    (error: RkvError) => (error.code === 'UNREACHABLE' ? Promise.reject(error) : null),
  );
}

/**
 * Enables the source's notifications in rkv, in addition to those that rkv already sends.
 *
 * @returns The letters of the event classes that rkv lacks, or null if the source's cannot be read.
 */
export async function copyNotifications(
  client: Client,
  masters: readonly RedisMaster[],
): Promise<string | null> {
  const letters = await readLetters(masters);
  if (letters === null) return null;
  const wanted = letters.reduce((flags, letter) => flags | (parseEventFlags(letter) ?? 0), 0);
  if (wanted !== 0) {
    const own = (await client.admin.settings()).settings
      .filter(({ name }) => name === SETTING)
      .reduce((flags, { value }) => flags | (parseEventFlags(String(value ?? '')) ?? 0), 0);
    await client.admin.changeSettings({ [SETTING]: formatEventFlags(own | wanted) });
  }
  return letters.filter((letter) => parseEventFlags(letter) === null).join('');
}
