/** Carries the default dialect over with a source's indexes, since it decides what their queries mean. */
import type { Client } from '../../client/client.js';
import { OMISSIONS } from './omissions.js';
import { type RedisConnection, unlessRefused } from './redis-source.js';

const SETTING = 'searchDefaultDialect';
const HIGHEST_DIALECT = 2;
/** valkey-search has no other dialect, and no setting for it. */
const VALKEY_DIALECT = 2;

/** Returns null if the server refuses to tell. */
export async function readSourceDialect(connection: RedisConnection): Promise<number | null> {
  const { call } = connection;
  if ((await connection.info('server')).valkey_version !== undefined) return VALKEY_DIALECT;
  const setting = await unlessRefused(call<Buffer[]>('CONFIG', 'GET', 'search-default-dialect'));
  if (setting?.[1] !== undefined) return Number(`${setting[1]}`);
  // Before Redis 8, the module has its own command. RediSearch 2.2 lists nothing, as it has no dialects.
  const options = await unlessRefused(call<Buffer[][]>('FT.CONFIG', 'GET', 'DEFAULT_DIALECT'));
  return options && Number(`${options[0]?.[1] ?? 1}`);
}

/** The closest dialect that rkv has. */
export const supportedDialect = (dialect: number): number => Math.min(dialect, HIGHEST_DIALECT);

/** Lists what rkv cannot take over of a result of `readSourceDialect`. */
export function omittedDialect(dialect: number | null): string[] {
  if (dialect === null) return [OMISSIONS.unknownDialect];
  return dialect > HIGHEST_DIALECT ? [dialectOmission(dialect, 'rkv has only 1 and 2')] : [];
}

export const dialectOmission = (dialect: number, reason: string): string =>
  `the default search dialect ${dialect} (${reason})`;

/** Needs the admin right, as does `setDialect`. */
export async function readDialect(client: Client): Promise<number> {
  const { settings } = await client.admin.settings();
  return Number(settings.find(({ name }) => name === SETTING)?.value ?? 1);
}

export async function setDialect(client: Client, dialect: number): Promise<void> {
  if ((await readDialect(client)) !== dialect)
    await client.admin.changeSettings({ [SETTING]: `${dialect}` });
}
