/** The position of `rkv migrate follow`, which the cluster stores atomically with the data. */
import { setTimeout as sleep } from 'node:timers/promises';
import { IMPORT_BACKUP_ID } from '../../api/backup.js';
import { bulk, isArrayReply, type Reply, unwrapReply } from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import type { Client } from '../../client/client.js';
import type { CallOptions } from '../../client/types.js';
import { RkvError } from '../../common/errors.js';
import { runToEnd } from '../../common/steps.js';
import { decodeExec, EXEC, encodeExec } from '../../kv/commands/transaction.js';
import { OMISSIONS } from './omissions.js';
import {
  findMasters,
  hasHistory,
  inspectMaster,
  type MasterState,
  type RedisOptions,
} from './redis-source.js';

const POLL_MS = 20;
const RESAMPLE_MS = 250;
const SLOW_MS = 1000;
/** A frozen server must not delay the switch to another one for long. */
export const MAX_SOURCE_TIMEOUT_MS = 5000;

export const HISTORY_LOST =
  'Redis no longer has the replication history that rkv followed, so rkv may have the only copy of its data';
export const WITHOUT_SOURCE_HINT =
  'if Redis or its data is lost for good and no replica takes over, keep what rkv has received with rkv migrate cutover --without-source and the same --from';

/** A position in the replication stream of one master. */
export interface Position {
  /** See `RedisMaster`. */
  readonly slots: string;
  readonly replicationId: string;
  /** Bytes of the stream before this position, like `master_repl_offset`. */
  readonly offset: number;
}

type Address = Pick<RedisOptions, 'host' | 'port'>;

export interface MasterCheckpoint extends Position {
  /** The database that the stream has selected. */
  readonly database: number;
  /** How many commands after `offset` have been applied, if a huge one had to be split. */
  readonly appliedParts?: number;
  /** How many of the master's keys rkv lacks. The spool has their names. */
  readonly skipped?: number;
  /** The offset after the last write to an imported database. Pings and messages do not move it. */
  readonly writeOffset?: number;
  readonly isRedis6?: boolean;
  readonly isValkey?: boolean;
  readonly keepsEmptyDocuments?: boolean;
  readonly server?: Address | undefined;
}

export interface SpoolLocation {
  readonly host: string;
  readonly path: string;
}

/** How rkv's copy may differ from the source although it has caught up. */
export interface Caveats {
  /** How many of the source's keys rkv lacks because of `--skip-unsupported`. */
  readonly skipped: number;
  /** See `OMISSIONS`. */
  readonly omitted: readonly string[];
  /** Valkey's JSON writes since the snapshot that may have had another effect in rkv. */
  readonly uncertainWrites: { readonly count: number; readonly first: string } | null;
}

/** Stored as JSON, and opaque to the server. */
export interface Checkpoint {
  /** Random for each importer. With `sequence`, it makes every checkpoint unique. */
  readonly owner: string;
  readonly sequence: number;
  /**
   * - `copying`: there is no complete copy yet.
   * - `loading`: the spool has verified snapshots at `masters`, and rkv may have only part of them.
   * - `following`: rkv has the source's data as of `masters`.
   */
  readonly phase: 'copying' | 'loading' | 'following';
  /** Has what was received after `masters`. */
  readonly spool?: SpoolLocation | undefined;
  /** A spool that is incomplete or superseded, and that the next importer deletes. */
  readonly obsoleteSpool?: SpoolLocation | undefined;
  /** Snapshots that have arrived in full, and that replace these fields once they are checked. */
  readonly candidate?:
    | (Pick<Checkpoint, 'masters' | 'appliedUntil'> & { readonly spool: SpoolLocation })
    | undefined;
  /** What a cutover without the source has given up. */
  readonly problems?: readonly string[];
  /** The import that is about to replace this one, and that inherits this checkpoint. */
  readonly successor?: number | undefined;
  /** `host:port`, from the URL. */
  readonly sourceAddress?: string;
  /** Some other Sentinels or nodes of the Redis Cluster, which can also name the masters. */
  readonly peers?: readonly Address[];
  readonly omitted?: Caveats['omitted'];
  readonly uncertainWrites?: Caveats['uncertainWrites'];
  /** Absent while the source is not known to have search indexes. */
  readonly indexes?:
    | {
        /** Whether the source's may have changed since they were copied. */
        readonly areStale: boolean;
        /** What that copy did not carry over. */
        readonly omitted: readonly string[];
      }
    | undefined;
  /** The aliases of indexes that the stream has named, in latin1. Only Redis 8.10 can list them. */
  readonly aliases?: readonly string[];
  readonly sourceDatabase: number | null;
  readonly targetDatabase: number | null;
  /** The longest delay of a command with a relative TTL, which expires later by that much. */
  readonly maxLagMs: number;
  /** The source's writes up to this time, in Unix milliseconds, have been applied. */
  readonly appliedUntil: number;
  readonly masters: readonly MasterCheckpoint[];
}

/** Returns the state of the latest restore, or null unless it is an import. */
export async function latestImport(client: Client) {
  const restore = await client.admin.backup.getRestore();
  return restore?.backupId === IMPORT_BACKUP_ID ? restore : null;
}

/** Returns the checkpoint of import `id`, even after the cutover, or null if it has none. */
export async function checkpointOf(client: Client, id: number): Promise<Checkpoint | null> {
  const json = unwrapReply<Uint8Array | null>(
    await client.execute({ name: 'rkv.checkpoint', database: 0, args: [bulk(`${id}`)] }),
  );
  return json && JSON.parse(Buffer.from(json).toString());
}

/** Like `checkpointOf`, but an import that has stored none yet has that of the one it replaced. */
export async function effectiveCheckpoint(client: Client, id: number): Promise<Checkpoint | null> {
  const own = await checkpointOf(client, id);
  if (own !== null || id === 1) return own;
  const previous = await checkpointOf(client, id - 1);
  return previous?.successor === id ? previous : null;
}

export interface OpenImport {
  readonly id: number;
  readonly checkpoint: Checkpoint | null;
}

/** Returns null unless an import is open. */
export async function readCheckpoint(client: Client): Promise<OpenImport | null> {
  const restore = await latestImport(client);
  if (restore?.phase !== 'loading') return null;
  return { id: restore.id, checkpoint: await effectiveCheckpoint(client, restore.id) };
}

export const countSkipped = (checkpoint: Checkpoint | null): number =>
  checkpoint?.masters.reduce((sum, { skipped = 0 }) => sum + skipped, 0) ?? 0;

export const caveatsOf = (checkpoint: Checkpoint | null): Caveats => ({
  skipped: countSkipped(checkpoint),
  omitted: [
    ...(checkpoint?.omitted ?? []),
    ...(checkpoint?.indexes?.omitted ?? []),
    ...(checkpoint?.indexes?.areStale ? [OMISSIONS.staleIndexes] : []),
  ],
  uncertainWrites: checkpoint?.uncertainWrites ?? null,
});

/** The servers that can stand in for the one in the URL. None unless the import followed that URL. */
export function knownPeers(source: RedisOptions, checkpoint: Checkpoint | null): RedisOptions[] {
  if (checkpoint?.sourceAddress !== `${source.host}:${source.port}`) return [];
  const nodes = checkpoint.masters.flatMap(({ slots, server }) => (slots && server ? server : []));
  return [...nodes, ...(checkpoint.peers ?? [])].map((address) => ({ ...source, ...address }));
}

/**
 * Returns `source`, unless that cannot name the masters and a peer that the latest import saw can.
 * Another deployment may have taken over a peer's address, so peers that name a followed master come first.
 */
export async function reachableSource(client: Client, source: RedisOptions): Promise<RedisOptions> {
  const latest = await latestImport(client);
  const checkpoint = latest && (await effectiveCheckpoint(client, latest.id));
  const peers = knownPeers(source, checkpoint);
  if (checkpoint === null || peers.length === 0) return source;
  const isFollowed = (master: MasterState): boolean =>
    (checkpoint.candidate ?? checkpoint).masters.some(({ replicationId }) =>
      hasHistory(master, replicationId, 0),
    );
  const timeoutMs = Math.min(source.timeoutMs, MAX_SOURCE_TIMEOUT_MS);
  const seeds = new Map([source, ...peers].map((seed) => [`${seed.host}:${seed.port}`, seed]));
  let unconfirmed: RedisOptions | undefined;
  for (const [i, seed] of [...seeds.values()].entries()) {
    const masters = await findMasters({ ...seed, timeoutMs }).catch(() => []);
    if (i === 0 && masters.length > 0) return source;
    if (!masters.some(({ slots }) => slots !== '' || seed.sentinel)) continue;
    const checks = masters.map((master) => inspectMaster(master).then(isFollowed, () => false));
    if ((await Promise.all(checks)).includes(true)) return seed;
    // Masters that have restarted have lost their history, but may still have their keys.
    unconfirmed ??= seed;
  }
  return unconfirmed ?? source;
}

/** Whether the source still has every write that the checkpoint covers. */
export const hasKeptHistory = (checkpoint: Checkpoint, source: readonly MasterState[]): boolean =>
  (checkpoint.candidate ?? checkpoint).masters.every(
    ({ replicationId, offset, writeOffset = offset }) =>
      source.some((master) => hasHistory(master, replicationId, writeOffset)),
  );

/**
 * Throws `CONFLICT` unless a command names the databases that the import follows.
 *
 * @param target - Undefined accepts any.
 */
export function checkDatabases(
  checkpoint: Checkpoint | null,
  source: number | null,
  target: number | null | undefined,
): void {
  if (checkpoint === null) return;
  const { sourceDatabase, targetDatabase } = checkpoint;
  const isSameTarget = target === undefined || (target ?? source) === (targetDatabase ?? source);
  if (source === sourceDatabase && isSameTarget) return;
  const url = sourceDatabase === null ? 'without a database' : `that ends in /${sourceDatabase}`;
  const flag = targetDatabase === null ? 'no --database' : `--database ${targetDatabase}`;
  throw new RkvError('CONFLICT', 'the import was started with other databases', {
    hint: `use a URL ${url}, and ${flag}`,
  });
}

/** Whether applying the commands would do more than delete keys that have expired. */
export async function hasWrites(client: Client, commands: readonly Command[]): Promise<boolean> {
  const database = commands[0]?.database;
  if (database === undefined) return false;
  const mayBeExpiry = (command: Command): boolean =>
    /^(del|unlink)$/.test(command.name) &&
    command.args.length === 1 &&
    command.database === database;
  if (!commands.every(mayBeExpiry)) return true;
  const args = commands.flatMap((command) => command.args);
  return unwrapReply(await client.execute({ name: 'exists', database, args })) !== 0;
}

/** Returns Infinity during a copy, or if the checkpoint has other replication IDs than `targets`. */
function bytesBehind(checkpoint: Checkpoint | null, targets: readonly Position[]): number {
  if (checkpoint?.phase !== 'following') return Infinity;
  return targets.reduce((bytes, { slots, replicationId, offset }) => {
    const applied = checkpoint.masters.find((master) => master.slots === slots);
    if (applied?.replicationId !== replicationId) return Infinity;
    return bytes + Math.max(0, offset - applied.offset);
  }, 0);
}

/**
 * Waits until rkv has every write that the source acknowledged before this call, and its indexes.
 *
 * @param onSlow - Called at every poll once the wait has lasted a second.
 * @throws {RkvError} `TIMEOUT`, or `NOT_FOUND` if no import is open.
 */
export async function awaitCaughtUp(
  client: Client,
  source: RedisOptions,
  timeoutMs: number,
  onSlow?: () => void,
): Promise<Checkpoint> {
  const startedAt = performance.now();
  let targets: MasterState[] = [];
  for (let bytes = Infinity; ; await sleep(bytes === Infinity ? RESAMPLE_MS : POLL_MS)) {
    // A failover or a new copy changes the streams, so the old target offsets may never be reached.
    if (bytes === Infinity)
      targets = await Promise.all((await findMasters(source)).map(inspectMaster));
    const open = await readCheckpoint(client);
    if (open === null) throw new RkvError('NOT_FOUND', 'the cluster is not following Redis');
    bytes = bytesBehind(open.checkpoint, targets);
    if (bytes === 0 && !open.checkpoint?.indexes?.areStale) return open.checkpoint as Checkpoint;
    const waitedMs = performance.now() - startedAt;
    if (waitedMs >= SLOW_MS) onSlow?.();
    if (waitedMs < timeoutMs) continue;
    const lag = bytes === Infinity ? 'not following this source' : `${bytes} bytes behind`;
    const progress = bytes === 0 ? 'copying the search indexes' : lag;
    const state = open.checkpoint?.phase === 'following' ? progress : 'still copying';
    const isLost = open.checkpoint !== null && !hasKeptHistory(open.checkpoint, targets);
    throw new RkvError('TIMEOUT', `the import did not catch up in time: it is ${state}`, {
      hint: isLost
        ? `check the address; ${WITHOUT_SOURCE_HINT}`
        : 'check that rkv migrate follow is running',
    });
  }
}

/** The first command of an import batch. `swap` is the expected and the next checkpoint. */
export const importHeader = (id: number, ...swap: (Checkpoint | null)[]): Command => ({
  name: 'rkv.import',
  database: 0,
  args: [
    bulk(`${id}`),
    ...swap.map((checkpoint) => bulk(checkpoint ? JSON.stringify(checkpoint) : '')),
  ],
});

/** Sends each command or RKV.EXEC as a batch of import `id`. If a command fails, the whole batch does. */
export const importClient = (
  client: Client,
  id: number,
  options: Pick<CallOptions, 'timeoutMs' | 'signal'>,
): Pick<Client, 'execute' | 'shardOf'> => ({
  shardOf: (key) => client.shardOf(key),
  async execute(command) {
    const isBatch = command.name === EXEC;
    const { watched, commands } = isBatch
      ? runToEnd(decodeExec(command.args))
      : { watched: [], commands: [command] };
    const batch = { watched, commands: [importHeader(id), ...commands] };
    const reply = await client.execute(encodeExec(batch, command.database), options);
    if (!isArrayReply(reply)) return reply;
    return isBatch ? reply.slice(1) : (reply[1] as Reply);
  },
});
