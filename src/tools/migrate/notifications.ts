/** Carries the setting `notify-keyspace-events` over to rkv, since an application may rely on the events. */
import { formatEventFlags, parseEventFlags } from '../../api/keyspace-events.js';
import type { Client } from '../../client/client.js';
import type { RkvError } from '../../common/errors.js';
import { OMISSIONS } from './omissions.js';
import { type RedisMaster, withRedis } from './redis-source.js';

const SETTING = 'notifyKeyspaceEvents';

/** Returns the letters that any master has set, or null if a master refuses to tell. */
export async function readNotifications(masters: readonly RedisMaster[]): Promise<string[] | null> {
  const reads = masters.map((master) =>
    withRedis(master, ({ call }) => call<Buffer[]>('CONFIG', 'GET', 'notify-keyspace-events')),
  );
  return Promise.all(reads).then(
    (replies) => [...new Set(replies.map(([, value]) => String(value ?? '')).join(''))],
    (error: RkvError) => (error.code === 'UNREACHABLE' ? Promise.reject(error) : null),
  );
}

/** Enables these notifications in rkv, in addition to those that it already sends. */
export async function enableNotifications(
  client: Client,
  letters: readonly string[],
): Promise<void> {
  const wanted = letters.reduce((flags, letter) => flags | (parseEventFlags(letter) ?? 0), 0);
  if (wanted === 0) return;
  const own = (await client.admin.settings()).settings
    .filter(({ name }) => name === SETTING)
    .reduce((flags, { value }) => flags | (parseEventFlags(String(value ?? '')) ?? 0), 0);
  await client.admin.changeSettings({ [SETTING]: formatEventFlags(own | wanted) });
}

/** Lists what `enableNotifications` leaves out of a result of `readNotifications`. */
export function omittedNotifications(letters: readonly string[] | null): string[] {
  if (letters === null)
    return [`${OMISSIONS.notifications}, if it is set (CONFIG GET was refused)`];
  const unknown = letters.filter((letter) => parseEventFlags(letter) === null).join('');
  return unknown === '' ? [] : [`the classes '${unknown}' of notify-keyspace-events`];
}
