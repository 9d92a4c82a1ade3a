/** The cases of read-errors.test.ts. They run in a process that has loaded the injector. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { Level } from 'level';
import { openLevelStore } from '../../../src/storage/engine/level-store.js';
import {
  isReadFailure,
  keepsFailing,
  ReadErrorTracker,
} from '../../../src/storage/engine/read-errors.js';
import { setIoErrors } from '../../support/io-errors.js';
import { manualClock } from '../../support/manual-clock.js';

const [dir = '', name = ''] = process.argv.slice(2);
const KEYS = Array.from({ length: 50 }, (_, i) => Buffer.of(i));
const ALL = { gte: Buffer.of(0), lt: Buffer.of(255) };
const options = name.startsWith('stock') ? { binary: { Level, isPatched: false } } : {};
const open = () => openLevelStore(join(dir, name), options);
const clock = manualClock();
await setIoErrors(dir);
let store = await open();
let values: Buffer[] = [];

async function writeAll(): Promise<void> {
  values = KEYS.map(() => randomBytes(1000));
  const batch = store.batch();
  for (const [i, key] of KEYS.entries()) batch.put(key, values[i]!);
  await batch.write();
}

async function expectPersistentUntilHealed(): Promise<void> {
  const tracker = new ReadErrorTracker(store, clock);
  assert.equal(await tracker.findPersistent(), null);
  clock.advance(10_000);
  assert(isReadFailure(await tracker.findPersistent()));
  await setIoErrors(dir);
  assert.equal(await tracker.findPersistent(), null);
}

await writeAll();
if (name === 'sector') {
  await store.makeDurable();
  await setIoErrors(dir, { path: '*.ldb', offset: 4096, length: 512 });
  await assert.rejects(store.getMany(KEYS), isReadFailure);
  assert.deepEqual(store.getSync(KEYS.at(-1)!), values.at(-1));
  await expectPersistentUntilHealed();
} else if (name === 'compaction') {
  await setIoErrors(dir, { path: '*.ldb' });
  // LevelDB normally stops writes at 12 tables in level 0.
  while (store.tables!.level0Count() < 14) await writeAll().then(store.makeDurable);
  await store.compact(ALL);
  await expectPersistentUntilHealed();
  while (store.tables!.level0Count() > 4) await writeAll().then(store.makeDurable);
} else if (name.endsWith('descriptors')) {
  await store.makeDurable();
  await store.close();
  store = await open();
  // In scripts/platforms/linux.sh, prlimit is built for another system than the injector.
  delete process.env.LD_PRELOAD;
  execFileSync('prlimit', [`--pid=${process.pid}`, '--nofile=256']);
  const held: number[] = [];
  assert.throws(() => {
    for (;;) held.push(openSync('/dev/null', 'r'));
  }, /EMFILE/);
  assert.throws(() => store.getSync(KEYS[0]!), isReadFailure);
  for (const fd of held) closeSync(fd);
} else {
  await store.close();
  await setIoErrors(dir, { path: name === 'manifest' ? '*/MANIFEST-*' : '*.log', offset: 10 });
  const error = await open().catch((thrown: Error) => thrown);
  assert.equal((error as { code?: string }).code, 'EIO');
  setInterval(() => clock.advance(1000), 1);
  assert.equal(await keepsFailing(clock, error), name !== 'stock log');
  await setIoErrors(dir);
  assert.equal(await keepsFailing(clock, error), false);
  store = await open();
}
assert.deepEqual(await store.getMany(KEYS), values);
assert.equal(store.tables!.damage(), null);
await store.close();
process.exit();
