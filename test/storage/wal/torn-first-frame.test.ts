/**
 * If the first frame is torn, there is no valid frame to repeat in the next segment. Only durable
 * truncation then keeps a later startup from reporting corruption.
 */
import { expect, test } from 'vitest';
import { CrashFs } from './support/crash-fs.js';
import { append, entry, G, openOn, writeDurably } from './support/harness.js';

async function diskWithTornFirstFrame(): Promise<CrashFs> {
  const files = new CrashFs();
  await openOn(files);
  const torn = files.clone();
  const segment = torn.names().find((name) => name.endsWith('.wal')) ?? '';
  const bytes = torn.bytes(segment);
  bytes.fill('a piece of a frame ', 512, 2048);
  torn.put(segment, bytes);
  return torn;
}

test('recovers from a crash at any startup step and keeps later writes', async () => {
  const torn = await diskWithTornFirstFrame();
  const trial = torn.clone();
  const { log } = await openOn(trial);
  expect(log.restored.tornTail).not.toBeNull();
  for (let at = 0; at <= trial.operations.length; at++) {
    const files = torn.clone();
    let step = 0;
    files.faults = { stopBefore: () => step++ === at };
    await openOn(files).catch(() => {});
    const again = await openOn(files.powerCut(at));
    await writeDurably(again.log, [append(1, [entry(1, 1, 'kept')])]);
    const last = await openOn(again.files.powerCut(at));
    expect(
      [...(last.log.restored.groups.get(G(1))?.entries ?? [])].length,
      `before step ${at}`,
    ).toBe(1);
  }
});
