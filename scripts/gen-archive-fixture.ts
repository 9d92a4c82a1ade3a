/** `npm run gen archive-fixture`: writes an archive of the current format, which all later versions must read. */
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ARCHIVE_FORMAT } from '../src/tools/archive/segment.js';
import { archiveFixture, RECORDING_ENV, recordArchive } from '../test/tools/archive/recording.js';
import { TempCluster } from './lib/cluster.js';
import { parseOptions } from './lib/options.js';
import { runMain } from './lib/scope.js';

parseOptions('npm run gen archive-fixture', {});

await runMain(async (scope) => {
  // Larger than the pages into which a replay loads the full backup.
  const env = { ...RECORDING_ENV, RKV_PAGE_BYTES: '16KiB' };
  const cluster = await TempCluster.start(scope, { nodes: 1, args: ['--shards', '1'], env });
  const dir = scope.tempDir('archive');
  const recording = await recordArchive(await cluster.connect({ timeoutMs: 60_000 }), dir);
  writeFileSync(join(dir, 'expected.json'), `${JSON.stringify(recording, null, 2)}\n`);
  const out = archiveFixture(ARCHIVE_FORMAT);
  rmSync(out, { recursive: true, force: true });
  cpSync(dir, out, { recursive: true });
  return 0;
});
