/** Opens the data directories of stopped nodes, with all changes to their stores held in memory. */
import { join } from 'node:path';
import { groupName } from '../../api/status.js';
import { type DataDir, readIdentity, readPeerBoots } from '../../cluster/membership/data-dir.js';
import { encodeIdentity } from '../../cluster/membership/identity-file.js';
import { hasLostFrames, isStaleCopy } from '../../cluster/membership/peer-validator.js';
import { replaceFile } from '../../common/atomic-file.js';
import { RkvError } from '../../common/errors.js';
import { acquireLock } from '../../common/lockfile.js';
import { silentLogger } from '../../common/logging/logger.js';
import { OptionsBuilder } from '../../config/load.js';
import { defaultOptions, inheritStoredOptions, type Options } from '../../config/options.js';
import { type Environment, systemEnvironment } from '../../node/environment.js';
import { FailureSignal, toNodeError } from '../../node/errors.js';
import { openStorage, type Storage } from '../../node/startup/storage.js';
import type { NodeId } from '../../shard/ids.js';
import { requirePatchedLevelDb } from '../../storage/engine/level-binary.js';
import type { HeldWrites } from '../../storage/store/node-state.js';

export interface LockedDir {
  readonly dataDir: Pick<DataDir, 'identity' | 'peerBoot' | 'update' | 'release'>;
  readonly options: Options;
  readonly environment: Environment;
}

/** Locks a data directory. The simulator supplies its own implementation. */
export type LockDir = (dir: string) => Promise<LockedDir>;

export interface Survivor extends LockedDir, Storage {
  readonly dir: string;
  readonly node: NodeId;
  readonly writes: HeldWrites;
}

/** Unlike `openDataDir`, creates nothing and counts no boot. */
async function lockSystemDir(dir: string): Promise<LockedDir> {
  const identity = await readIdentity(dir);
  if (identity === null)
    throw new RkvError('USAGE', `${dir} is not a node data directory: it has no node.json`);
  // The environment's other options are for `rkv serve`, and may be invalid without its flags.
  const builder = new OptionsBuilder();
  builder.applyEnv(process.env, ['allowStockLeveldb']);
  const { allowStockLeveldb } = builder.build();
  requirePatchedLevelDb({ engine: 'level', allowStockLeveldb });
  const boots = await readPeerBoots(dir);
  const result = await acquireLock(join(dir, 'LOCK'));
  if (result.kind === 'in-use') {
    throw new RkvError(
      'IN_USE',
      `${dir} is in use by a node running as process ${result.holder.pid}. Stop it first.`,
    );
  }
  return {
    dataDir: {
      identity,
      peerBoot: (peer) => boots.get(peer) ?? null,
      update: (changes) =>
        replaceFile(join(dir, 'node.json'), encodeIdentity(Object.assign(identity, changes))),
      release: () => result.lock.release(),
    },
    options: inheritStoredOptions(
      defaultOptions({ dataDir: dir, allowStockLeveldb }),
      () => false,
      identity,
    ),
    environment: systemEnvironment,
  };
}

/**
 * Runs `use` on the directories, in the order of their node IDs, and discards uncommitted changes.
 *
 * @throws {RkvError} `USAGE`, `IN_USE`, any startup error, or `WRONG_IDENTITY` unless they are the
 *   current directories of distinct members of one cluster.
 */
export async function withSurvivors<T>(
  dirs: readonly string[],
  use: (survivors: readonly Survivor[]) => Promise<T>,
  lockDir: LockDir = lockSystemDir,
): Promise<T> {
  const failure = new FailureSignal();
  const locks: LockedDir[] = [];
  const survivors: Survivor[] = [];
  try {
    for (const dir of new Set(dirs)) {
      try {
        const locked = await lockDir(dir);
        locks.push(locked);
        survivors.push(await open(dir, locked, failure.report));
      } catch (error) {
        throw withDirName(dir, toNodeError(error));
      }
    }
    for (const survivor of survivors) checkIdentity(survivor, survivors);
    return await failure.race(use(survivors.sort((a, b) => a.node - b.node)));
  } catch (error) {
    throw toNodeError(error);
  } finally {
    for (const { writes } of survivors) writes.discard();
    // Everything that matters has been synced, and the next start resumes any cleanup.
    await Promise.allSettled(survivors.map((survivor) => survivor.close()));
    for (const { dataDir } of locks) await dataDir.release();
  }
}

async function open(
  dir: string,
  locked: LockedDir,
  onFatal: (error: unknown) => void,
): Promise<Survivor> {
  const { dataDir, options, environment } = locked;
  const { nodeId } = dataDir.identity;
  const ignore = (): void => undefined;
  const storage = await openStorage({
    isBootstrapping: false,
    isRebuilding: false,
    expectsWal: false,
    identity: dataDir.identity,
    options,
    environment,
    logger: silentLogger,
    hooks: { onFatal, onFlushed: ignore, onDrained: ignore, onCorrupt: ignore },
  });
  return { ...locked, ...storage, dir, node: nodeId, writes: await storage.state.holdWrites() };
}

/** Names the unusable directory in a fatal error, so that the operator can recover without it. */
function withDirName(dir: string, error: RkvError): RkvError {
  if (error.kind !== 'fatal' || error.code === 'INTERNAL') return error;
  const hint = 'Create a plan without this directory. Data held only by its node will be lost.';
  return new RkvError(error.code, `${dir}: ${error.message}`, { hint, cause: error });
}

/** Whether another survivor knows of a synced WAL frame that this one has lost. */
export const isRolledBack = ({ node, log, dataDir }: Survivor, all: readonly Survivor[]): boolean =>
  all.some((other) => {
    const { diskId, bootEnds } = dataDir.identity;
    const seen = other.dataDir.peerBoot(node);
    if (seen?.diskId !== diskId) return false;
    return hasLostFrames(bootEnds?.[seen.bootId] ?? log.lastFrame, seen);
  });

function checkIdentity({ dir, node, dataDir }: Survivor, survivors: readonly Survivor[]): void {
  const { clusterId, removed, boots, bootCount, diskId, fenced } = dataDir.identity;
  const refuse = (problem: string): never => {
    throw new RkvError('WRONG_IDENTITY', `${dir} ${problem}`);
  };
  if (removed) refuse('belongs to a node that was removed from the cluster. Leave it out.');
  const [bootId = '', ...earlierBoots] = boots;
  // Only boots are compared: a directory that lost WAL frames may still hold a shard's best copy.
  const hello = { diskId, bootId, bootCount, earlierBoots, earlierBootEnds: [] };
  const group = fenced?.conflictGroup;
  for (const other of survivors.filter((survivor) => survivor.dir !== dir)) {
    if (other.dataDir.identity.clusterId !== clusterId)
      refuse(`and ${other.dir} belong to different clusters. Pass those of one cluster only.`);
    if (other.node === node) refuse(`and ${other.dir} belong to the same node. Pass only one.`);
    if (isStaleCopy(hello, other.dataDir.peerBoot(node)))
      refuse(`is an old copy: node ${other.node} has seen a later start. Leave one of them out.`);
    if (group === undefined || other.dataDir.identity.fenced?.conflictGroup !== undefined) continue;
    if (other.state.descriptors.has(group) && dataDir.identity.recoveryPlan === undefined)
      refuse(
        `and ${other.dir} may hold different histories of ${groupName(group)}. Leave one of them out.`,
      );
  }
}
