/** Many keys or fields with one deadline, and keys that are written as fast as they can be. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { timeMs } from '../../../scripts/lib/process.js';
import { waitFor } from '../../integration/support.js';
import { RespClient } from '../../server/resp/support/resp-client.js';

const KEYS = 150_000;
const FIELDS = 70_000;
const BATCH = 1000;
const names = (first: number) => Array.from({ length: BATCH }, (_, i) => `expiring:${first + i}`);

export async function massExpiry({ redisPorts }: { readonly redisPorts: readonly number[] }) {
  const clients: RespClient[] = [];
  for (let i = 0; i < 10; i++) {
    clients.push((await RespClient.connect(`127.0.0.1:${redisPorts[0]}`)).failAfter(120_000));
    await clients[i]!.call('SELECT', 5);
  }
  const [client, ...others] = clients as [RespClient, RespClient, RespClient];
  const figures: Record<string, number> = {};
  const measure = async (name: string, action: () => unknown): Promise<void> => {
    figures[name] = Math.round(await timeMs(action));
  };
  const until =
    (count: number, ...command: string[]) =>
    () =>
      waitFor(command.join(' '), async () => (await client.call(...command)) === count, 120_000);
  const setAll = (count: number, ...expiry: (string | number)[]) =>
    Promise.all(
      clients.map(async (writer, i) => {
        for (let first = i * BATCH; first < count; first += clients.length * BATCH)
          await writer.pipeline(names(first).map((name) => ['SET', name, 'v', ...expiry]));
      }),
    );

  await measure('writeShortLivedMs', () => setAll(KEYS, 'PX', 500));
  figures.backlogKeys = Number(await client.call('DBSIZE'));
  await measure('drainMs', until(0, 'DBSIZE'));

  let deadline = Date.now() + Math.min(10_000, figures.writeShortLivedMs!);
  await measure('writeMs', () => setAll(KEYS, 'PXAT', deadline));
  await client.call('SET', 'survivor', 'v');
  await sleep(Math.max(0, deadline + 100 - Date.now()));
  await Promise.all([
    measure('keysExpiredMs', until(1, 'DBSIZE')),
    measure('randomKeyMs', async () => expect(await others[0].call('RANDOMKEY')).toBe('survivor')),
    measure('keysMs', async () => expect(await others[1].call('KEYS', '*')).toEqual(['survivor'])),
  ]);

  await client.call('HSET', 'hash', 'survivor', 'v');
  for (let first = 0; first < FIELDS; first += BATCH)
    await client.call('HSET', 'hash', ...names(first).flatMap((name) => [name, 'v']));
  deadline = Date.now() + 6000;
  for (let first = 0; first < FIELDS; first += BATCH) {
    await client.call('HPEXPIREAT', 'hash', deadline, 'FIELDS', BATCH, ...names(first));
  }
  await sleep(Math.max(0, deadline + 100 - Date.now()));
  await Promise.all([
    measure('fieldsExpiredMs', until(1, 'HLEN', 'hash')),
    measure('randomFieldMs', async () =>
      expect(await others[0].call('HRANDFIELD', 'hash')).toBe('survivor'),
    ),
  ]);
  await client.call('DEL', 'survivor', 'hash');
  for (const each of clients) each.close();
  return figures;
}
