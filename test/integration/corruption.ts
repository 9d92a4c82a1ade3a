/** Helpers for corrupting the files of a stopped node. */
import { cp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { expect } from 'vitest';
import { callSupervisor, clusterStatus } from '../../src/launcher/operations.js';
import { openLevelStore } from '../../src/storage/engine/level-store.js';
import type { OrderedStore } from '../../src/storage/engine/ordered-store.js';
import { TABLE_CODES, tableOfKey } from '../../src/storage/store/encoding/keys.js';
import {
  decodeSegmentHeader,
  type FoundFrame,
  SEGMENT_HEADER_BYTES,
  searchFrame,
  segmentKey,
} from '../../src/storage/wal/format.js';
import { type LocalCluster, type Sandbox, waitFor } from './support.js';

export interface WalFile {
  readonly path: string;
  readonly bytes: Buffer;
  readonly frames: readonly FoundFrame[];
}

/** Returns the WAL segments and their valid frames, oldest first. */
export async function readWal(dataDir: string): Promise<WalFile[]> {
  const wal = join(dataDir, 'wal');
  const names = (await readdir(wal)).filter((name) => name.endsWith('.wal')).sort();
  return Promise.all(
    names.map(async (name) => {
      const path = join(wal, name);
      const bytes = await readFile(path);
      const key = segmentKey(decodeSegmentHeader(bytes, path));
      const frames: FoundFrame[] = [];
      let at = SEGMENT_HEADER_BYTES;
      for (;;) {
        const frame = searchFrame(bytes, at, key);
        if (frame === null) return { path, bytes, frames };
        frames.push(frame);
        at = frameEnd(frame);
      }
    }),
  );
}

const FRAME_HEADER_BYTES = 24;
export const frameEnd = (frame: FoundFrame): number =>
  frame.offset + FRAME_HEADER_BYTES + frame.payload.length;

/** Returns a frame from the middle of the longest segment. */
export async function innerFrame(dataDir: string): Promise<{ path: string; frame: FoundFrame }> {
  const files = await readWal(dataDir);
  const [longest] = [...files].sort((a, b) => b.frames.length - a.frames.length);
  const frame = longest?.frames[Math.floor((longest.frames.length - 1) / 2)];
  if (longest === undefined || frame === undefined || longest.frames.length < 3) {
    expect.fail(`${dataDir} has no segment of three frames`);
  }
  return { path: longest.path, frame };
}

/** Returns the last valid frame of the WAL. */
export async function lastFrame(dataDir: string): Promise<{ file: WalFile; frame: FoundFrame }> {
  for (const file of (await readWal(dataDir)).reverse()) {
    const frame = file.frames.at(-1);
    if (frame !== undefined) return { file, frame };
  }
  return expect.fail(`${dataDir} has no frame`);
}

/** Modifies a file and returns a function that restores it. */
export async function corruptFile(
  path: string,
  change: (bytes: Buffer) => Uint8Array,
): Promise<() => Promise<void>> {
  const before = await readFile(path);
  await writeFile(path, change(Buffer.from(before)));
  return () => writeFile(path, before);
}

export const flipBit =
  (at: number, bit = 0) =>
  (bytes: Buffer): Buffer => {
    bytes[at] = (bytes[at] ?? 0) ^ (1 << bit);
    return bytes;
  };

const FRAGMENT_BYTES = 16;

/** Compression may replace a few bytes even of a random value, so this accepts any fragment. */
function findInTable(table: Buffer, wanted: Buffer): number {
  for (let end = FRAGMENT_BYTES; end <= wanted.length; end += FRAGMENT_BYTES) {
    const at = table.indexOf(wanted.subarray(end - FRAGMENT_BYTES, end));
    if (at >= 0) return at;
  }
  return -1;
}

/** Finds the LevelDB files that contain a random value, and where 16 of its bytes start in each. */
export async function storeFilesWith(
  dataDir: string,
  wanted: Buffer,
): Promise<{ path: string; at: number }[]> {
  const db = join(dataDir, 'db');
  const found: { path: string; at: number }[] = [];
  for (const name of await readdir(db)) {
    if (!/\.(ldb|log)$/.test(name)) continue;
    const path = join(db, name);
    const bytes = await readFile(path);
    const at = name.endsWith('.ldb') ? findInTable(bytes, wanted) : bytes.indexOf(wanted);
    if (at >= 0) found.push({ path, at });
  }
  return found;
}

const PREFIX_BYTES = 4;
const CRC_BYTES = 4;

async function withStore(
  dataDir: string,
  use?: (store: OrderedStore) => Promise<void>,
): Promise<void> {
  // Use the node's umask, since files that LevelDB creates here outlive this call.
  const before = process.umask(0o077);
  const store = await openLevelStore(join(dataDir, 'db'));
  try {
    await use?.(store);
  } finally {
    await store.close();
    process.umask(before);
  }
}

/** Opens and closes the store, which turns LevelDB's log into a table as a restart would. */
export const convertLogToTable = (dataDir: string): Promise<void> => withStore(dataDir);

/** Replaces the first matching record with the result of `change`. Null deletes it. */
async function rewriteRecord(
  dataDir: string,
  matches: (name: Buffer, record: Buffer) => boolean,
  change: (name: Buffer, record: Buffer) => Buffer | null,
): Promise<void> {
  await withStore(dataDir, async (store) => {
    const all = store.iterate({ gte: Buffer.alloc(0), lt: Buffer.alloc(12, 0xff) });
    for (;;) {
      const records = await all.next(500);
      if (records.length === 0) expect.fail(`${dataDir} has no matching record`);
      const found = records.find(([name, record]) =>
        matches(Buffer.from(name), Buffer.from(record)),
      );
      if (found === undefined) continue;
      await all.close();
      const [name, record] = found.map((bytes) => Buffer.from(bytes)) as [Buffer, Buffer];
      const changed = change(name, record);
      const batch = store.batch();
      if (changed === null) batch.del(name);
      else batch.put(name, changed);
      await batch.write();
      return;
    }
  });
}

/** Flips a bit, by default in the last byte before the checksum, and recomputes the checksum. */
function forge(name: Buffer, record: Buffer, at = record.length - CRC_BYTES - 1): Buffer {
  const end = record.length - CRC_BYTES;
  flipBit(at)(record);
  record.writeUInt32BE(crc32(record.subarray(0, end), crc32(name.subarray(PREFIX_BYTES))), end);
  return record;
}

/** Changes one byte of a stored value and recomputes its checksum. */
export const tamperWithRecord = (dataDir: string, key: string, value: Buffer): Promise<void> =>
  rewriteRecord(dataDir, (name, record) => name.includes(key) && record.includes(value), forge);

/** Damages the tree page that holds `value`. A forged page has a valid record checksum. */
export const damagePage = (
  dataDir: string,
  value: string,
  damage: 'corrupt' | 'forged' | 'missing',
): Promise<void> =>
  rewriteRecord(
    dataDir,
    (name, record) => tableOfKey(name) === TABLE_CODES.pages && record.includes(value),
    (name, record) => {
      if (damage === 'missing') return null;
      const at = record.indexOf(value);
      return damage === 'forged' ? forge(name, record, at) : flipBit(at)(record);
    },
  );

/** Replaces `dir` with a copy of `other` and returns a function that undoes it. */
export async function replaceDirectory(dir: string, other: string): Promise<() => Promise<void>> {
  const aside = `${dir}.aside`;
  await rename(dir, aside);
  await cp(other, dir, { recursive: true });
  return async () => {
    await rm(dir, { recursive: true });
    await rename(aside, dir);
  };
}

/** Stops and starts the node whose files a test corrupts. */
export class Victim {
  readonly id: number;
  readonly dir: string;
  /** The supervisor is called directly, because the CLI would start a process each time. */
  readonly #cluster: { readonly home: string; readonly name: string };

  constructor(sandbox: Sandbox, cluster: LocalCluster, id: number) {
    this.id = id;
    this.dir = join(cluster.dir, `node-${id}`);
    this.#cluster = { home: sandbox.home, name: cluster.name };
  }

  async #status() {
    const { nodes } = await clusterStatus(this.#cluster);
    return nodes.find((node) => node.id === this.id) ?? expect.fail(`no node ${this.id}`);
  }

  /** Copies the directory while the node is frozen, as a volume snapshot would. */
  async snapshot(to: string): Promise<void> {
    const pid = (await this.#status()).pid ?? expect.fail(`node ${this.id} is not running`);
    process.kill(pid, 'SIGSTOP');
    await cp(this.dir, to, { recursive: true }).finally(() => process.kill(pid, 'SIGCONT'));
  }

  /** Kills the node without an automatic restart. */
  async kill(signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    await callSupervisor(this.#cluster, {
      op: 'kill',
      node: this.id,
      signal,
      respawn: false,
    });
  }

  /** Starts the node and waits until every shard is serving. */
  async start(timeoutMs = 30_000): Promise<void> {
    await callSupervisor(this.#cluster, { op: 'restart', node: this.id, timeoutMs });
  }

  /** Starts the node, waits for it to exit with `code`, and returns its new log output. */
  async expectStartupFailure(code: number): Promise<string> {
    const before = (await this.logs()).length;
    const earlier = (await this.#status()).lastExit?.at;
    await this.start(1000).catch(() => undefined);
    await waitFor(`node ${this.id} to exit with ${code}`, async () => {
      const { pid, lastExit } = await this.#status();
      return pid === null && lastExit?.at !== earlier && lastExit?.code === code;
    });
    return (await this.logs()).slice(before);
  }

  async logs(): Promise<string> {
    return readFile((await this.#status()).log, 'utf8');
  }
}
