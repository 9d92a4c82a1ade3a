/**
 * Keeps an in-memory copy of the settings under `config/`, and prints it after each change.
 *
 *     npx --no-install rkv cluster up -n 3 -d
 *     npx tsx examples/config-reload.ts &
 *     npx --no-install rkv set config/log-level debug
 */
import { connect, keySlot, RkvError } from 'rkv';

const endpoints = (process.env.RKV_ENDPOINTS ?? '127.0.0.1:7410').split(',');
const client = await connect({ endpoints });

async function followSettings(): Promise<void> {
  const settings = new Map<string, string>();
  let isSynced = false;
  for await (const event of client.watch({ prefix: 'config/', initial: true, progress: true })) {
    switch (event.type) {
      case 'put': {
        const value = event.isValueOmitted ? (await client.get(event.key))?.value : event.value;
        settings.set(String(event.key), String(value ?? ''));
        break;
      }
      case 'delete':
      case 'expire':
        settings.delete(String(event.key));
        break;
      case 'flush':
        for (const key of settings.keys()) {
          const slot = keySlot(Buffer.from(key));
          if (event.firstSlot <= slot && slot <= event.lastSlot) settings.delete(key);
        }
        break;
      case 'synced':
        isSynced = true;
        break;
      default:
        continue;
    }
    // Until then, the copy is incomplete.
    if (isSynced) console.log(JSON.stringify(Object.fromEntries([...settings].sort())));
  }
}

// The client handles node failures. Start over only if changes were missed, after a long outage.
for (;;) {
  await followSettings().catch((error) => {
    const code = error instanceof RkvError && error.code;
    if (code !== 'WATCH_LAGGED' && code !== 'WATCH_TOKEN_EXPIRED') throw error;
  });
}
