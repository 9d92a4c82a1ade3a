/**
 * Registers an instance of a service for as long as this process lives. Watchers see a `put` on
 * each renewal, a `delete` when it stops, and an `expire` if it crashes.
 *
 *     npx --no-install rkv cluster up -n 3 -d
 *     npx tsx examples/service-registration.ts api 10.0.0.5:8080 &
 *     npx --no-install rkv watch --prefix services/api/ --initial
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'rkv';

const [service = 'api', address = '127.0.0.1:8080', ttlSeconds = '10'] = process.argv.slice(2);
const ttlMs = Number(ttlSeconds) * 1000;
// A key per process, so that a stopping instance cannot deregister its replacement.
const key = `services/${service}/${randomUUID()}`;

const endpoints = (process.env.RKV_ENDPOINTS ?? '127.0.0.1:7410').split(',');
const client = await connect({ endpoints });

const stopping = new AbortController();
const { signal } = stopping;
for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => stopping.abort());

while (!signal.aborted) {
  // Unlike `expire`, `set` also restores a registration that expired during an outage.
  await client.set(key, address, { ttlMs }).catch(({ message }) => console.error(message));
  await sleep(ttlMs / 3, undefined, { signal }).catch(() => undefined);
}
await client.del(key).finally(() => client.close());
