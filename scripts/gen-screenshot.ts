/**
 * `npm run gen screenshot`: retakes docs/images/dashboard.png from a temporary cluster under load.
 * Needs `chromium`.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { chromium } from 'playwright-core';
import { startCluster, type TestCluster } from '../src/testing.js';
import { ROOT } from './lib/paths.js';

const LOAD_MS = 60_000;
const KEYS = 12_000;

/** Sends reads and writes at a rate that rises and falls. */
async function generateLoad({ redisUrl, httpUrl }: TestCluster, signal: AbortSignal) {
  const redis = new Redis(redisUrl);
  const key = () => `user:${Math.floor(Math.random() * KEYS)}`;
  const command = (_: unknown, i: number) =>
    i % 4 === 0 ? redis.set(key(), 'x'.repeat(200)) : redis.get(key());
  try {
    while (!signal.aborted) {
      const length = 30 + 10 * Math.sin(performance.now() / 7000);
      const http = fetch(`${httpUrl}/v1/kv/${key()}`, { method: 'PUT', body: 'x' });
      await Promise.all([
        ...Array.from({ length }, command),
        http.then((reply) => reply.text()),
        sleep(20),
      ]);
    }
  } finally {
    redis.disconnect();
  }
}

const executablePath = execFileSync('which', ['chromium'], { encoding: 'utf8' }).trim();
const browser = await chromium.launch({ executablePath });
const page = await browser.newPage({
  viewport: { width: 1360, height: 860 },
  deviceScaleFactor: 1.5,
});
const cluster = await startCluster({ shards: 4 });
try {
  await generateLoad(cluster, AbortSignal.timeout(LOAD_MS));
  await page.goto(cluster.httpUrl);
  await page.getByLabel('Memory use').first().waitFor();
  const { width, height } = (await page.locator('#app').boundingBox())!;
  await page.setViewportSize({ width, height: Math.ceil(height) });
  await page.screenshot({ path: join(ROOT, 'docs/images/dashboard.png') });
} finally {
  await browser.close();
  await cluster.stop();
}
