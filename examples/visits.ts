/**
 * Increments a counter and scans a prefix on a running cluster.
 *
 *     npx --no-install rkv cluster up -n 3 -d
 *     npx tsx examples/visits.ts
 *
 * To use another cluster, first run: eval "$(npx --no-install rkv cluster env --cluster NAME)"
 */
import { connect, RkvError } from 'rkv';

// One endpoint is enough; the client discovers the other nodes.
const endpoints = (process.env.RKV_ENDPOINTS ?? '127.0.0.1:7410').split(',');
const client = await connect({ endpoints });

try {
  // Increments are atomic, so concurrent clients always get distinct numbers.
  const visit = await client.incr('visits');
  await client.set(`visit:${visit}`, new Date().toISOString(), { ttlMs: 60_000 });

  console.log(`visit ${visit}; visits in the last minute:`);
  for await (const page of client.scan({ prefix: 'visit:' })) {
    for (const { key, value } of page.items) console.log(`${key}  ${value}`);
  }
} catch (error) {
  // Kind 'unknown' means that the write may have been applied, so read before retrying.
  if (!(error instanceof RkvError) || error.kind !== 'unknown') throw error;
  console.error(`the visit may or may not have been counted: ${error.message}`);
  process.exitCode = 1;
} finally {
  await client.close();
}
