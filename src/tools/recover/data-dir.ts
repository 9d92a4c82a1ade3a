/** The data directory of a node that does not run: its log and store, opened as a start would. */
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { RkvError } from '../../common/errors.js';
import { acquireLock } from '../../common/lockfile.js';
import { silentLogger } from '../../common/logging/logger.js';
import { adoptRecorded, defaultOptions, type Options } from '../../config/options.js';
import { systemEnvironment } from '../../server/node/environment.js';
import { toNodeError } from '../../server/node/errors.js';
import { type Identity, readIdentity } from '../../server/node/identity.js';
import { decodePeerBoots, type PeerBoot } from '../../server/node/identity-file.js';
import { openStorage, type Storage } from '../../server/node/storage.js';

/** Doors off or anywhere: who recovers a cluster serves nobody. */
export function optionsOf(dir: string, identity: Identity): Options {
  const closed = {
    dataDir: resolve(dir),
    listenGrpc: '127.0.0.1:0',
    listenPeer: '127.0.0.1:0',
    listenRedis: 'off',
    listenRedisCluster: 'off',
  };
  return adoptRecorded(defaultOptions(closed), () => false, identity);
}

/** Rejects with USAGE when there is none. */
export async function mustIdentity(dir: string): Promise<Identity> {
  const identity = await readIdentity(dir).catch((error: unknown) => {
    throw toNodeError(error);
  });
  if (identity !== null) return identity;
  throw new RkvError('USAGE', `${dir} is no data directory of a node: it has no node.json`);
}

/** The last start of each other node that the node of this directory has met. */
export async function metBoots(dir: string): Promise<ReadonlyMap<number, PeerBoot>> {
  const path = join(dir, 'peers.json');
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });
  return text === null ? new Map() : decodePeerBoots(text, path);
}

/** Keeps every other process out meanwhile. Rejects with IN_USE, or as a start would. */
export async function withStorage<T>(
  dir: string,
  use: (storage: Storage, identity: Identity) => Promise<T>,
): Promise<T> {
  const identity = await mustIdentity(dir);
  const result = await acquireLock(join(dir, 'LOCK'));
  if (result.kind === 'in-use') {
    throw new RkvError('IN_USE', `the node of ${dir} is running as process ${result.holder.pid}`);
  }
  let onFatal: (error: unknown) => void = () => undefined;
  const failure = new Promise<never>((_, reject) => {
    onFatal = reject;
  });
  failure.catch(() => undefined);
  try {
    const storage = await openStorage({
      newborn: false,
      dir: resolve(dir),
      clusterId: identity.clusterId,
      nodeId: identity.nodeId,
      options: optionsOf(dir, identity),
      clock: systemEnvironment.clock,
      environment: systemEnvironment,
      logger: silentLogger,
      onFatal,
      hooks: {
        onFlushed: () => undefined,
        onFatal,
        onDrained: () => undefined,
        onCorrupt: () => undefined,
      },
    });
    try {
      const done = await Promise.race([use(storage, identity), failure]);
      await Promise.race([storage.state.flush(), failure]);
      return done;
    } finally {
      // What a start cleans up behind itself may fail from here on: the next one goes on with it.
      await storage.close();
    }
  } catch (error) {
    throw toNodeError(error);
  } finally {
    await result.lock.release();
  }
}
