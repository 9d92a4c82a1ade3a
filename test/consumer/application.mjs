// Uses the parts of rkv that load code or handle files, which package managers can break.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { connect } from 'rkv';
import { startCluster } from 'rkv/testing';

const cluster = await startCluster({ nodes: 3, timeoutMs: 120_000 });
const env = { ...process.env, ...cluster.env };
const rkv = async (...args) => (await promisify(execFile)('rkv', args, { env })).stdout;
try {
  const client = await connect({ endpoints: cluster.endpoints });
  await client.call('EVAL', ["redis.call('SET', KEYS[1], 'value')", '1', 'key']);
  await cluster.restartNode(1);
  assert.equal((await fetch(cluster.httpUrl)).status, 200);
  assert.match(readFileSync(`${cluster.logDir}/node-1.log`, 'utf8'), /uses the patched LevelDB/);

  await rkv('backup', 'create', 'backup.rkvb');
  await client.del('key');
  await rkv('backup', 'restore', 'backup.rkvb');
  await rkv('export', 'keys.jsonl');
  await client.del('key');
  await rkv('import', 'keys.jsonl');
  assert.equal(await rkv('get', 'key'), 'value\n');
  await client.close();
} finally {
  await cluster.stop();
}
