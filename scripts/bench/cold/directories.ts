/** Keeps loaded data directories between runs. Measurements run on copies, so all start from the same state. */
import {
  copyFileSync,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { listFiles } from '../../lib/paths.js';
import { timeMs, waitUntilIdle } from '../../lib/process.js';
import type { Scope } from '../../lib/scope.js';
import type { System } from './servers.js';
import type { Suite } from './workloads.js';

const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'rkv-bench');
/** LevelDB and RocksDB never modify a finished table. */
const TABLE = /\.(ldb|sst)$/;

/** Unlike `Scope.tempDir`, is on the cache's file system, as links and renames require. */
function scratchDir(scope: Scope): string {
  mkdirSync(CACHE, { recursive: true });
  const dir = mkdtempSync(join(CACHE, 'tmp-'));
  scope.defer(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

/** Returns the directory with the suite's data. If there is none, loads it without limits. */
export async function ensureLoaded(
  parent: Scope,
  system: System,
  suite: Suite,
  records: number,
): Promise<string> {
  const loaded = join(CACHE, `${system.id}-${suite.name}-${records}`);
  if (existsSync(loaded)) {
    console.error(`Reusing ${loaded}. Delete it to load the data again.`);
    return loaded;
  }
  const load = async (scope: Scope) => {
    const dir = scratchDir(scope);
    const server = await system.createServer({ scope, dir, containers: [] });
    const address = await server.ensureRunning();
    const ms = await timeMs(() => suite.load({ scope, system, address, records }));
    console.error(`Loaded in ${(ms / 1000).toFixed(1)} s. Waiting for compactions...`);
    await Promise.all(server.processes.map(({ pid }) => waitUntilIdle([pid!])));
    await Promise.all(server.processes.map((node) => node.stop()));
    renameSync(dir, loaded);
  };
  console.error(`Loading ${loaded}...`);
  await parent.nested(load, 'bench/cold');
  return loaded;
}

function copyOrLink(from: string, to: string): void {
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    const source = join(from, entry.name);
    const target = join(to, entry.name);
    if (entry.isDirectory()) {
      mkdirSync(target, { mode: 0o700 });
      copyOrLink(source, target);
    } else if (TABLE.test(entry.name)) linkSync(source, target);
    else copyFileSync(source, target);
  }
}

/** Returns a copy of `loaded` that exists until `scope` closes. */
export function workingCopy(scope: Scope, loaded: string): string {
  const dir = scratchDir(scope);
  copyOrLink(loaded, dir);
  return dir;
}

export function diskSpace(dir: string, nodes: number) {
  const mibPerNode = (files: string[]) =>
    files.reduce((sum, file) => sum + statSync(file).size, 0) / 2 ** 20 / nodes;
  const files = listFiles(dir);
  return {
    'MiB per node': mibPerNode(files),
    'of which tables MiB': mibPerNode(files.filter((file) => TABLE.test(file))),
  };
}
