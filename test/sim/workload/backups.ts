/** Takes backups through the admin API while the other workloads run, and decodes them. */
import { RkvError } from '../../../src/common/errors.js';
import { type BackupKey, decodeChunk } from '../../../src/rpc/codec/backup-chunk.js';
import type { Admin } from '../../../src/server/admin.js';
import { joinSegments, toSegment } from '../../../src/storage/tree/chunks.js';
import type { Cluster } from '../cluster.js';
import type { Rng } from '../world/rng.js';
import { toText } from './operation.js';

export interface Backup {
  /** The keys of database 0, each with all of its elements. */
  readonly keys: ReadonlyMap<string, BackupKey>;
  /** It was captured between these simulated times. */
  readonly call: number;
  readonly return: number;
}

const TIMEOUT_MS = 3_000;

/** Returns the value of a string, or an empty one for a missing key. */
export function stringOf(key: BackupKey | undefined): string {
  if (key === undefined) return '';
  const { stringLength, elements, value } = key;
  return toText(
    stringLength === null ? value : joinSegments(elements.map(toSegment), 0, stringLength),
  );
}

export class BackupWorkload {
  readonly #cluster: Cluster;
  readonly #rng: Rng;
  readonly #onBackup: (backup: Backup) => void;

  constructor(cluster: Cluster, rng: Rng, onBackup: (backup: Backup) => void) {
    this.#cluster = cluster;
    this.#rng = rng;
    this.#onBackup = onBackup;
  }

  /** Starts a backup on a random node. A fault may make it fail. */
  take(): void {
    const cluster = this.#cluster;
    const node = this.#rng.pick(cluster.nodes);
    const { process, grpc } = node.running ?? {};
    if (!node.serving || !process || !grpc) return;
    process.schedule(0, 'backup', async () => {
      try {
        const backup = await this.#read(grpc.admin);
        if (!process.alive) return;
        cluster.coverage.hit('backup: completed');
        cluster.guard(() => this.#onBackup(backup));
      } catch (error) {
        if (!(error instanceof RkvError)) throw error;
        cluster.coverage.hit(`backup: ${error.code}`);
      }
    });
  }

  async #read({ backup }: Admin): Promise<Backup> {
    const { timeline } = this.#cluster;
    const call = timeline.now;
    const { manifest, nodes } = await backup.open(TIMEOUT_MS);
    const keys = new Map<string, BackupKey>();
    const result = { keys, call, return: timeline.now };
    try {
      for (const node of nodes) {
        for (let index = 0; ; index++) {
          const chunk = await backup.read({ id: manifest.id, node, index });
          if (chunk === null) break;
          for (const key of decodeChunk(chunk).keys.filter(({ database }) => database === 0)) {
            if (key.isContinuation) keys.get(key.key)?.elements.push(...key.elements);
            else keys.set(key.key, key);
          }
        }
      }
    } finally {
      backup.release(manifest.id);
    }
    return result;
  }
}
