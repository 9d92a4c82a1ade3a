/**
 * `rkv migrate follow`: copies a snapshot of every master, then applies their command streams.
 *
 * A link is the replication connection to one master. The spool is a local directory of snapshots and
 * streams. The checkpoint, stored in rkv, records how far the import has come:
 *
 * 1. `#receiveSnapshots` spools the snapshots, and records them as the checkpoint's `candidate`.
 * 2. `#checkSnapshots` verifies that rkv can store them, and sets the checkpoint's phase to `loading`.
 * 3. `#loadSnapshots` replaces rkv's keys with them, and sets the phase to `following`.
 * 4. `#follow` applies the streams in batches, each atomically with its checkpoint.
 *
 * A restarted importer continues at the recorded step, and `RecopyNeeded` leads back to step 1. Two rules
 * protect the data if the source is lost:
 *
 * - Links write what they receive to the spool, and rkv is written only from the spool. Loading and
 *   applying therefore go on without the source, and after a restart of the importer.
 * - When the streams cannot be resumed, the importer first applies all that it has received. It keeps
 *   that copy until new snapshots are durable, verified, and known to include the copy's writes.
 *
 * Search indexes are the exception to the first rule. Snapshots and some replicated commands hold them in
 * a module's private encoding, so the importer only notes in the checkpoint that they have changed.
 * `#copyIndexes` then asks the source for the current ones.
 *
 * @see docs/internals/migration.md
 */

import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { decodeBytesField } from '../../api/kv-json.js';
import { MAX_REQUEST_BYTES, MAX_VALUE_BYTES } from '../../api/limits.js';
import type { Command } from '../../api/request.js';
import { retryFor } from '../../api/retry.js';
import type { Client } from '../../client/client.js';
import { linkSignals, sleepUnlessAborted } from '../../common/abort.js';
import { Backoff } from '../../common/backoff.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import {
  type Caveats,
  type Checkpoint,
  caveatsOf,
  checkDatabases,
  checkpointOf,
  countSkipped,
  HISTORY_LOST,
  hasKeptHistory,
  hasWrites,
  importClient,
  knownPeers,
  latestImport,
  MAX_SOURCE_TIMEOUT_MS,
  type MasterCheckpoint,
  type OpenImport,
  reachableSource,
  readCheckpoint,
  WITHOUT_SOURCE_HINT,
} from './checkpoint.js';
import { type Change, CommandStream, cannotApply } from './command-stream.js';
import { finishImport, isCutOver, isRepeatable, noImport } from './cutover.js';
import { checkRecords, importRecords } from './import.js';
import { ImportSession, isImporterFenced, WRITE_OPTIONS } from './import-session.js';
import { aliasesOf, copyIndexes, readIndexes, removalsFor } from './indexes.js';
import { readLibraries, restoreLibraries } from './libraries.js';
import {
  findSurvivors,
  type Problem,
  refusal,
  type Salvage,
  spoolProblems,
} from './lost-source.js';
import { describeOmission, OMISSIONS } from './omissions.js';
import { readRdb, verifyRdb } from './rdb-file.js';
import type { KeyName, ReadOptions, Totals } from './records.js';
import {
  findMasters,
  findOmissions,
  inspectMaster,
  type MasterState,
  type RedisMaster,
  type RedisOptions,
} from './redis-source.js';
import { RecopyNeeded, ReplicationLink } from './replication.js';
import { setDialect } from './search-dialect.js';
import { SeekableFile } from './seekable-file.js';
import { SkippedKeys } from './skipped-keys.js';
import { describeEarlierFence } from './source-fence.js';
import { readSourceIndexes } from './source-indexes.js';
import { checkHeadroom } from './source-memory.js';
import {
  findSpool,
  newSpoolLocation,
  prepareSpoolDirectory,
  ReplicationSpool,
  removeSpools,
} from './spool.js';

const MAX_BATCH_CHANGES = 1000;
const MAX_BATCH_BYTES = 256 * 1024;
/** Every batch carries the checkpoint, so that lists only some of a large source's nodes. */
const MAX_STORED_PEERS = 5;
const MAX_STORED_INDEX_OMISSIONS = 10;
/** Later uncertain writes are only counted, since an application may send nothing else. */
const MAX_UNCERTAIN_WARNINGS = 100;
/** Spaces out repeated copies, since each one makes the masters fork. */
const RECOPY_BACKOFF = new Backoff(1000, 60_000);
const STALE_INDEXES = { areStale: true, omitted: [] };
const IDLE_MS = 10;
const POLL_MS = 1000;

export interface FollowOptions {
  readonly source: RedisOptions;
  readonly targetDatabase: number | null;
  /** Whether a new import may start although the previous one was cut over. */
  readonly startsAgain: boolean;
  /** The ID of an import whose keys may be replaced although the source lacks some of its writes. */
  readonly discardsCopy?: number | undefined;
  readonly ignoresMaxMemory: boolean;
  readonly spoolDirectory: string;
  /** Called for a key of a snapshot that rkv cannot store. The key is skipped unless this throws. */
  readonly onUnsupported: (error: RkvError) => void;
  /** Called when a key is skipped, also if that is because it got data from a skipped key. */
  readonly onSkipped: (error: RkvError) => void;
  /** Reports a problem from which the importer recovers by itself, or a caveat of the copy. */
  readonly warn: (message: string) => void;
}

export interface FollowStatus {
  /** For display. It differs from `Checkpoint.phase`, which is `loading` while this is `copying`. */
  readonly phase: 'connecting' | 'receiving' | 'copying' | 'following';
  /** Keys copied and commands applied by this process. */
  readonly keys: number;
  readonly commands: number;
  /** Grows with the bytes that the phase has processed. */
  readonly doneBytes: number;
  /** What the phase still has to process. Infinite if unknown. */
  readonly remainingBytes: number;
  readonly lagBytes: number;
  readonly lagMs: number;
}

/** A change, with the index of its master. */
type BatchItem = Change & { readonly master: number };

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
const slotMap = (masters: readonly { slots: string }[]): string =>
  masters.map(({ slots }) => slots).join(' ');
const isUnavailable = ({ code }: RkvError): boolean =>
  code === 'UNREACHABLE' || code === 'CONFLICT';

async function sleepOrThrow(ms: number, signal: AbortSignal): Promise<void> {
  await sleepUnlessAborted(ms, signal);
  signal.throwIfAborted();
}

/** Takes changes from the masters in turn, beginning with `first`, so that none starves. */
function takeBatch(
  streams: readonly CommandStream[],
  first: number,
  onError: (error: unknown) => void,
): BatchItem[] {
  const batch: BatchItem[] = [];
  let bytes = 0;
  for (let turn = first, emptyInARow = 0; emptyInARow < streams.length; turn++) {
    const master = turn % streams.length;
    let change: Change | null | undefined;
    try {
      change = streams[master]?.next();
    } catch (error) {
      onError(error);
    }
    emptyInARow = change ? 0 : emptyInARow + 1;
    if (!change) continue;
    bytes += change.bytes;
    if (batch.push({ ...change, master }) === MAX_BATCH_CHANGES || bytes >= MAX_BATCH_BYTES) break;
  }
  return batch;
}

/**
 * Turns rkv's refusal of a change into a request for a new copy, or an error that names the
 * command.
 */
function explainRefusal({ commands, end, bytes }: Change, error: RkvError): Error {
  const { code, message } = error;
  // An argument that is too long is refused before any command runs, so the error has no number.
  const oversized = commands.findIndex(({ args }) =>
    args.some(({ length }) => length > MAX_VALUE_BYTES),
  );
  const [, number = Math.max(oversized, 0) + 1, reason = message] =
    /import command (\d+) .*? failed: (.*)/.exec(message) ?? [];
  const command = commands[Number(number) - 1];
  if (command === undefined || code === 'NOT_ALLOWED' || code === 'UNAUTHENTICATED') return error;
  // The change exceeds the limits of a transaction, but a new copy can bring its result over.
  const isTooLarge = code === 'REPLY_TOO_LARGE' || bytes + MAX_BATCH_BYTES > MAX_REQUEST_BYTES;
  if (isTooLarge || commands.some(({ name }) => name.startsWith('flush')))
    return new RecopyNeeded(message);
  return cannotApply(command, end.offset, reason);
}

export class Follower {
  readonly #client: Client;
  readonly #options: FollowOptions;
  readonly #session: ImportSession;
  readonly #sourceAddress: string;
  /** The servers that can name the masters, by address. `#findMasters` asks the first one. */
  readonly #seeds = new Map<string, RedisOptions>();
  /** What this process has reported as not carried over. */
  readonly #omitted = new Set<string>();
  /** Like `#omitted`, but for indexes. These are not kept once the source has dropped the index. */
  #omittedIndexes: readonly string[] = [];
  /** The spool that the links write to. */
  #spool: ReplicationSpool | null = null;
  #links: ReplicationLink[] = [];
  #phase: FollowStatus['phase'] = 'connecting';
  #copied = { keys: 0, bytes: 0 };
  #commands = 0;
  /**
   * The next value of `Checkpoint.maxLagMs`. Unlike that, it includes the last commit's duration.
   */
  #maxLagMs = 0;

  constructor(client: Client, options: FollowOptions) {
    this.#client = client;
    this.#options = options;
    const { source, targetDatabase, warn } = options;
    const sourceAddress = `${source.host}:${source.port}`;
    this.#sourceAddress = sourceAddress;
    const description = { sourceAddress, sourceDatabase: source.database, targetDatabase };
    this.#session = new ImportSession(client, description, warn);
    const timeoutMs = Math.min(options.source.timeoutMs, MAX_SOURCE_TIMEOUT_MS);
    this.#addSeed({ ...options.source, timeoutMs });
  }

  get status(): FollowStatus {
    const total = (value: (link: ReplicationLink) => number) => sum(this.#links.map(value));
    const isReconnecting = this.#links.some(({ state }) => state === 'connecting');
    const phase = this.#phase === 'following' && isReconnecting ? 'connecting' : this.#phase;
    const lagBytes = total((link) => link.lagBytes);
    const doneBytes = {
      connecting: 0,
      receiving: total((link) => link.snapshot?.length ?? 0),
      copying: this.#copied.bytes,
      following: total((link) => link.position.offset),
    }[phase];
    const snapshotBytes = phase === 'connecting' ? Infinity : total((link) => link.snapshotBytes);
    return {
      phase,
      keys: this.#copied.keys,
      commands: this.#commands,
      doneBytes,
      remainingBytes: phase === 'following' ? lagBytes : snapshotBytes - doneBytes,
      lagBytes,
      lagMs: Math.max(0, Date.now() - this.#appliedUntil),
    };
  }

  /**
   * Follows the source until another process cuts over.
   *
   * @throws {RkvError} `IMPORT_ENDED` after an abort; `IMPORT_CONFLICT` if replaced; `CONFLICT`
   *   if the cluster is not empty or has been cut over, or the source lacks memory or has lost its
   *   history; `USAGE` or `LIMIT` for what rkv cannot apply.
   */
  async run(): Promise<void> {
    const session = this.#session;
    const latest = await latestImport(this.#client);
    if (latest?.phase === 'finishing') return finishImport(this.#client, latest.id);
    await this.#refuseAfterCutover();
    // A mistake in the options must not displace a running importer.
    prepareSpoolDirectory(this.#options.spoolDirectory);
    const open = await readCheckpoint(this.#client);
    const stop = new AbortController();
    if (open !== null) await this.#checkResumable(open);
    try {
      await (open === null ? this.#open() : this.#claim(this.#options.targetDatabase));
      this.#watchImport(stop.signal).catch((error) => stop.abort(error));
      await this.#replicateAndRecopy(stop.signal);
    } catch (error) {
      if (!session.hasImport) throw error;
      // A cutover by another process reaches this one as an error, but is the regular way to end.
      if (await session.retry(() => isCutOver(this.#client, session.id)))
        return await session.retry(() => finishImport(this.#client, session.id));
      await this.#cleanUp();
      throw error;
    } finally {
      stop.abort();
    }
  }

  /**
   * Takes over from any importer, applies all that the spool holds, and opens rkv to writes.
   *
   * @param allowsIncomplete - Whether to open rkv despite the `problems` of the result.
   * @throws {RkvError} `NOT_FOUND` without an import. `CONFLICT` if the source is intact, or for such
   *   a problem. The import then stays open, unless an earlier command has cut over despite the problem.
   */
  async cutOverWithoutSource(allowsIncomplete: boolean): Promise<Salvage> {
    const session = this.#session;
    const { id, phase } = (await latestImport(this.#client)) ?? noImport();
    const target = this.#options.targetDatabase ?? undefined;
    let problems: Problem[] = [];
    const acceptOrRefuse = (found: Problem[]): void => {
      problems = found;
      if (found.length > 0 && !allowsIncomplete) throw refusal(found);
    };
    const alreadyCutOver = phase === 'finishing' || phase === 'finished';
    if (!alreadyCutOver) {
      const { checkpoint } = (await readCheckpoint(this.#client)) ?? noImport();
      const [named] = this.#seeds.values();
      const seed = await reachableSource(this.#client, named as RedisOptions);
      this.#seeds.clear();
      this.#addSeed(seed);
      await this.#checkSourceIsLost(checkpoint);
      const survivors = await findSurvivors(seed, checkpoint);
      let missingSpools: Problem[] = [];
      await this.#claim(target, (stored) => {
        missingSpools = spoolProblems(stored, this.#options.spoolDirectory);
        acceptOrRefuse([...survivors, ...missingSpools]);
      });
      const failure = await this.#drainSpool();
      if (failure !== null) acceptOrRefuse([...problems, failure]);
      // The commit fails if a restarted importer has taken over, which may have received more. The
      // cutover deletes the spools that the checkpoint names, so those with unapplied writes are
      // removed from the checkpoint to keep them.
      await session.commit({
        problems: problems.map(({ message }) => message),
        ...(failure && { spool: undefined }),
        ...(missingSpools.length > 0 && { spool: undefined, candidate: undefined }),
      });
    }
    const final = session.hasImport ? session.checkpoint : await checkpointOf(this.#client, id);
    checkDatabases(final, this.#options.source.database, target);
    await finishImport(this.#client, session.hasImport ? session.id : id);
    if (final?.problems?.length && !allowsIncomplete)
      throw new RkvError(
        'CONFLICT',
        `rkv was already cut over with --allow-incomplete, and cannot apply more: ${final.problems.join('; ')}`,
        {
          hint: "keep the spool: its .rdb files are snapshots, which 'rkv import FILE' can load into another cluster",
        },
      );
    const heardAt = this.#links.map(({ commands }) => commands.modifiedAt);
    const spooledUntil = problems.length === 0 && heardAt.length > 0 ? Math.min(...heardAt) : 0;
    return {
      receivedUntil: spooledUntil || final?.appliedUntil || null,
      masters: final?.masters.map(({ replicationId, offset }) => ({ replicationId, offset })) ?? [],
      ...caveatsOf(final),
      alreadyCutOver,
      problems: final?.problems ?? [],
    };
  }

  get #appliedUntil(): number {
    return Math.min(Date.now(), ...this.#links.map((link) => link.appliedUntil));
  }

  readonly #addSeed = (seed: RedisOptions): void => {
    this.#seeds.set(`${seed.host}:${seed.port}`, seed);
  };

  /** What other commands need to know of the source, as an update of the checkpoint. */
  #sourceFacts(): Pick<Checkpoint, 'peers' | 'omitted'> {
    const peers = [...this.#seeds]
      .filter(([address]) => address !== this.#sourceAddress)
      .slice(-MAX_STORED_PEERS)
      .map(([, { host, port }]) => ({ host, port }));
    const { omitted = [] } = this.#session.checkpoint;
    return { peers, omitted: [...new Set([...omitted, ...this.#omitted])] };
  }

  readonly #reportOmission = (omission: string): void => {
    // The cutover copies the notifications, and reports them only if it cannot.
    if (!this.#omitted.has(omission) && omission !== OMISSIONS.notifications)
      this.#options.warn(describeOmission(omission));
    this.#omitted.add(omission);
  };

  /** Warns of the batch's uncertain writes, and returns the checkpoint's tally with them. */
  #reportUncertainWrites(batch: readonly BatchItem[]): Caveats['uncertainWrites'] {
    let tally = this.#session.checkpoint.uncertainWrites ?? null;
    for (const write of batch.flatMap(({ uncertain }) => uncertain)) {
      tally = { count: (tally?.count ?? 0) + 1, first: tally?.first ?? write };
      if (tally.count <= MAX_UNCERTAIN_WARNINGS)
        this.#options.warn(
          `rkv may get another result for ${write}; check it with rkv migrate verify`,
        );
    }
    return tally;
  }

  /** After a failure, the next call asks another server. */
  #findMasters(): Promise<RedisMaster[]> {
    const [address, seed] = [...this.#seeds][0] as [string, RedisOptions];
    return findMasters(seed, this.#addSeed).catch((error) => {
      this.#seeds.delete(address);
      this.#addSeed(seed);
      throw error;
    });
  }

  async #inspectSource(): Promise<MasterState[]> {
    return Promise.all((await this.#findMasters()).map(inspectMaster));
  }

  /**
   * Returns null if the source is down. Throws instead if its address is not the one in the
   * checkpoint, since it may just be mistyped.
   */
  #inspectKnownSource(checkpoint: Checkpoint | null): Promise<MasterState[] | null> {
    const known = checkpoint?.sourceAddress ?? this.#sourceAddress;
    return this.#inspectSource().catch((error: RkvError) => {
      if (!isUnavailable(error)) throw error;
      if (known === this.#sourceAddress) return null;
      throw new RkvError(error.code, error.message, { hint: `the import follows ${known}` });
    });
  }

  async #checkSourceIsLost(checkpoint: Checkpoint | null): Promise<void> {
    const known = checkpoint?.sourceAddress ?? this.#sourceAddress;
    if (known !== this.#sourceAddress)
      throw new RkvError('CONFLICT', `the import follows ${known}`, {
        hint: 'name that in --from',
      });
    const source = await this.#inspectKnownSource(checkpoint);
    if (source !== null && (checkpoint === null || hasKeptHistory(checkpoint, source)))
      throw new RkvError('CONFLICT', 'Redis is up, and may have writes that rkv lacks', {
        hint: 'omit --without-source',
      });
  }

  async #checkResumable(open: OpenImport): Promise<void> {
    const [seed] = [...this.#seeds.values()] as [RedisOptions];
    // The Sentinel or cluster node that the URL names may have failed since the last run.
    for (const peer of knownPeers(seed, open.checkpoint)) this.#addSeed(peer);
    for (const omission of open.checkpoint?.omitted ?? []) this.#reportOmission(omission);
    const source = await this.#inspectKnownSource(open.checkpoint);
    if (source !== null) this.#checkHistory(open, source);
  }

  /**
   * Throws if the source has lost writes that rkv has, because a new copy would then destroy them.
   */
  #checkHistory({ id, checkpoint }: OpenImport, source: readonly MasterState[]): void {
    if (checkpoint === null || hasKeptHistory(checkpoint, source)) return;
    if (id === this.#options.discardsCopy) return;
    throw new RkvError('CONFLICT', HISTORY_LOST, {
      hint: `${WITHOUT_SOURCE_HINT}; if Redis has the right data, copy it again with rkv migrate follow --discard-copy ${id}`,
    });
  }

  #checkMemory(source: readonly MasterState[]): void {
    if (this.#options.ignoresMaxMemory) return;
    for (const advice of source.map(checkHeadroom)) if (advice) this.#options.warn(advice);
  }

  readonly #warnOfSource = (message: string): void => {
    const hasCopy = this.#session.checkpoint.phase !== 'copying';
    this.#options.warn(hasCopy ? `${message} (${WITHOUT_SOURCE_HINT})` : message);
  };

  /**
   * A supervisor may restart the importer after the cutover. If the application had drained its queues
   * by then, a new copy would bring the finished jobs back and make the cluster read-only.
   */
  async #refuseAfterCutover(): Promise<void> {
    if (this.#options.startsAgain) return;
    const latest = await this.#session.retry(() => latestImport(this.#client));
    if (latest?.phase === 'finished')
      throw new RkvError('CONFLICT', 'this cluster has already been cut over', {
        hint: '--again, if that was a rehearsal and the cluster is empty now',
      });
  }

  /** The import is open before the first snapshot arrives, so that an abort ends this importer too. */
  async #open(): Promise<void> {
    this.#checkMemory(await this.#inspectSource());
    if ((await readLibraries(this.#client)).length > 0)
      throw new RkvError(
        'CONFLICT',
        'cannot import into a cluster that is not empty: it has function libraries',
        {
          hint: 'use rkv import to keep them, or delete them with: rkv exec FUNCTION FLUSH',
        },
      );
    if ((await readIndexes(this.#client)).length > 0)
      throw new RkvError(
        'CONFLICT',
        'cannot import into a cluster that is not empty: it has search indexes',
        { hint: 'use rkv import to keep them, or drop them with: rkv exec FLUSHALL' },
      );
    await this.#refuseAfterCutover();
    const fence = await describeEarlierFence(await this.#findMasters());
    if (fence !== null) this.#options.warn(fence);
    await this.#session.open();
  }

  /**
   * Takes over the open import unless `check` throws, and also its spool if that is on this
   * machine.
   *
   * @param targetDatabase - Must match the checkpoint's, unless it is undefined.
   */
  async #claim(
    targetDatabase: number | null | undefined,
    check?: (checkpoint: Checkpoint | null) => void,
  ): Promise<void> {
    const session = this.#session;
    const { source, spoolDirectory } = this.#options;
    // The claim is a compare-and-set on the checkpoint. It can lose against each commit of a
    // running importer until that has drained its spool, so the retries have no limit.
    await retryFor(Infinity, IDLE_MS, isImporterFenced, async () => {
      const open = (await session.retry(() => readCheckpoint(this.#client))) ?? noImport();
      checkDatabases(open.checkpoint, source.database, targetDatabase);
      check?.(open.checkpoint);
      await session.claim(open);
    });
    removeSpools({ obsoleteSpool: session.checkpoint.obsoleteSpool });
    const spool = findSpool(session.checkpoint.spool, spoolDirectory);
    await session.commit({ sourceAddress: this.#sourceAddress, ...(spool && { spool }) });
    this.#spool = spool ? new ReplicationSpool(spool, session.owner) : null;
  }

  /** After a failure, deletes what no importer can use, and undoes an import that has no data yet. */
  async #cleanUp(): Promise<void> {
    const session = this.#session;
    const { id, checkpoint } = session;
    const latest = await latestImport(this.#client);
    if (latest?.phase === 'aborting' || latest?.phase === 'aborted') removeSpools(checkpoint);
    // If another importer has taken over, the spool fails too, with a misleading error.
    await session.checkOwnership();
    if (checkpoint.owner !== session.owner || latest?.id !== id) return;
    // Confirms that no other importer has begun to use what is deleted below.
    await session.commit({});
    removeSpools({ obsoleteSpool: checkpoint.obsoleteSpool });
    if (checkpoint.masters.length === 0 && !checkpoint.candidate)
      await session.retry(() => this.#client.admin.backup.abortRestore(id));
  }

  /** Notices the loss of the import even while there is nothing to write. The status takes these calls as a heartbeat. */
  async #watchImport(signal: AbortSignal): Promise<never> {
    for (;;) {
      await sleepOrThrow(POLL_MS, signal);
      await this.#session.checkOwnership();
    }
  }

  /** Tells the links where their masters are. */
  async #watchMasters(signal: AbortSignal): Promise<never> {
    const slots = slotMap(this.#links.map(({ position }) => position));
    for (; ; await sleepOrThrow(POLL_MS, signal)) {
      const masters = await this.#findMasters().catch(({ message }) => {
        if (this.status.phase === 'connecting') this.#warnOfSource(`${message}; reconnecting`);
      });
      if (masters === undefined || signal.aborted) continue;
      if (slotMap(masters) !== slots) throw new RecopyNeeded('slots have moved');
      for (const [i, master] of masters.entries()) this.#links[i]?.redirect(master);
    }
  }

  /** Waits until the source is available and, if it is a cluster, has stopped moving slots. */
  async #settledMasters(signal: AbortSignal): Promise<MasterState[]> {
    for (let previous = ''; ; await sleepOrThrow(POLL_MS, signal)) {
      try {
        const masters = await this.#inspectSource();
        if (masters.some(({ isMigrating }) => isMigrating))
          throw new RkvError('CONFLICT', 'the Redis Cluster is migrating slots');
        if (slotMap(masters) === previous) return masters;
        previous = slotMap(masters);
      } catch (thrown) {
        const error = toRkvError(thrown);
        if (!isUnavailable(error)) throw thrown;
        this.#warnOfSource(`${error.message}; waiting`);
        previous = '';
      }
    }
  }

  async #replicateAndRecopy(signal: AbortSignal): Promise<never> {
    await this.#resumeSnapshotCheck(signal);
    for (let recopies = 0; ; recopies++) {
      const needsCopy = recopies > 0 || this.#session.checkpoint.phase === 'copying';
      try {
        await (needsCopy ? this.#prepareCopy(signal) : this.#prepareResumption());
        await this.#replicate(needsCopy, signal);
      } catch (error) {
        if (!(error instanceof RecopyNeeded)) throw error;
        this.#phase = 'connecting';
        this.#options.warn(`${error.message}; a new copy is needed`);
        await sleepOrThrow(RECOPY_BACKOFF.delayMs(recopies), signal);
      }
    }
  }

  async #prepareCopy(signal: AbortSignal): Promise<void> {
    const masters = await this.#settledMasters(signal);
    this.#checkHistory(this.#session, masters);
    this.#checkMemory(masters);
    // The links report a source that has just failed, and wait for it.
    const omissions = await this.#findMasters()
      .then(findOmissions)
      .catch(() => []);
    for (const omission of omissions) this.#reportOmission(omission);
    const options = { spool: await this.#createSpool(), warn: this.#warnOfSource };
    this.#links = masters.map(
      ({ slots }, index) => new ReplicationLink(null, { ...options, index, slots }),
    );
  }

  async #prepareResumption(): Promise<void> {
    const { checkpoint } = this.#session;
    if (this.#spool === null && (checkpoint.phase === 'loading' || countSkipped(checkpoint) > 0))
      throw new RecopyNeeded('the spool of the previous importer is not on this machine');
    const options = { spool: this.#spool ?? (await this.#createSpool()), warn: this.#warnOfSource };
    this.#links = checkpoint.masters.map((master, index) => {
      const start = { ...master, at: checkpoint.appliedUntil };
      return new ReplicationLink(start, { ...options, index, slots: master.slots });
    });
  }

  /**
   * Records the new spool as obsolete before creating it, so that the next importer deletes it
   * after a crash. A later commit makes it the candidate or the current spool.
   */
  async #createSpool(): Promise<ReplicationSpool> {
    const session = this.#session;
    const location = newSpoolLocation(this.#options.spoolDirectory);
    removeSpools({ obsoleteSpool: session.checkpoint.obsoleteSpool });
    await session.commit({ obsoleteSpool: location });
    this.#spool = new ReplicationSpool(location, session.owner);
    await this.#spool.syncNames();
    return this.#spool;
  }

  /** Returns the update that makes the checkpoint refer to the spool of the links. */
  #spoolAdoption(): Partial<Checkpoint> {
    const { spool } = this.#session.checkpoint;
    const { location } = this.#spool as ReplicationSpool;
    return spool?.path === location.path
      ? {}
      : { spool: location, obsoleteSpool: spool, candidate: undefined };
  }

  /** Runs the links until one fails, and throws its error once the spool has been applied. */
  async #replicate(needsCopy: boolean, signal: AbortSignal): Promise<never> {
    const receiving = linkSignals(signal);
    const tasks = this.#links.map((link) => link.run(receiving.signal));
    Promise.all([...tasks, this.#watchMasters(receiving.signal)]).catch((error) =>
      receiving.abort(error),
    );
    try {
      if (needsCopy) await this.#receiveSnapshots(receiving.signal, signal);
      // The source may be lost during the load, and the spool cannot stand in for it here.
      await this.#copyIndexes();
      await this.#loadSnapshots(signal);
      await this.#follow(receiving, signal);
      throw receiving.signal.reason;
    } finally {
      receiving.abort();
      for (const link of this.#links) link.close();
    }
  }

  /**
   * Applies what the spool holds, without the source. Returns the problem if rkv cannot apply a
   * command.
   */
  async #drainSpool(): Promise<Problem | null> {
    const { signal } = new AbortController();
    await this.#resumeSnapshotCheck(signal);
    if (this.#spool === null) return null;
    const { path } = this.#spool.location;
    await this.#prepareResumption();
    try {
      await this.#loadSnapshots(signal);
      return await this.#follow(null, signal).then(
        () => null,
        async (error) => {
          await this.#session.checkOwnership();
          if (!(error instanceof RecopyNeeded) && toRkvError(error).kind !== 'usage') throw error;
          const message = `later writes stay unapplied in ${path}: ${error.message}`;
          return { message, remedy: 'bring Redis back' };
        },
      );
    } finally {
      for (const link of this.#links) link.close();
    }
  }

  /** Commits to the snapshots once they are known to be a good replacement for rkv's keys. */
  async #receiveSnapshots(receiving: AbortSignal, signal: AbortSignal): Promise<void> {
    const session = this.#session;
    const links = this.#links;
    while (links.some(({ snapshot }) => snapshot === null)) await sleepOrThrow(IDLE_MS, receiving);
    this.#phase = 'receiving';
    while (links.some(({ hasStream }) => !hasStream)) await sleepOrThrow(IDLE_MS, receiving);
    // A master may have restarted since `#prepareCopy`.
    const origins = links.flatMap(({ origin, commands }) =>
      origin?.replicationId === commands.end.replicationId ? [origin] : [],
    );
    this.#checkHistory(session, origins);
    const spool = this.#spool as ReplicationSpool;
    await spool.syncNames();
    const masters = links.map(({ position, isRedis6, isValkey, keepsEmptyDocuments, server }) => ({
      ...position,
      isRedis6,
      isValkey,
      keepsEmptyDocuments,
      server,
      database: 0,
    }));
    const candidate = { spool: spool.location, masters, appliedUntil: this.#appliedUntil };
    await session.commit({ ...this.#sourceFacts(), candidate, obsoleteSpool: undefined });
    await this.#checkSnapshots(candidate, signal);
  }

  /** Goes on with the snapshots that an earlier importer has received but not finished checking. */
  async #resumeSnapshotCheck(signal: AbortSignal): Promise<void> {
    const { candidate } = this.#session.checkpoint;
    const location = findSpool(candidate?.spool, this.#options.spoolDirectory);
    if (!candidate || !location) return;
    this.#spool = new ReplicationSpool(location, this.#session.owner);
    await this.#checkSnapshots(candidate, signal);
  }

  /** Commits to loading the snapshots, or gives them up if rkv cannot store them. */
  async #checkSnapshots(
    candidate: NonNullable<Checkpoint['candidate']>,
    signal: AbortSignal,
  ): Promise<void> {
    const session = this.#session;
    const { onUnsupported } = this.#options;
    const report = () => signal.throwIfAborted();
    const libraries: Buffer[] = [];
    let hasIndexes = session.checkpoint.indexes !== undefined;
    const onOmitted = (omission: string): void => {
      if (omission === OMISSIONS.savedIndexes) hasIndexes = true;
      else this.#reportOmission(omission);
    };
    try {
      for (const index of candidate.masters.keys()) {
        // The function libraries are taken from the first master only.
        const onLibrary = (code: Buffer) => index === 0 && libraries.push(code);
        const options = {
          onUnsupported,
          onLibrary,
          onOmitted,
          onChecked: report,
        };
        await checkRecords(this.#readSnapshot(index, options, signal), {
          onUnsupported,
          report,
        });
      }
      await session.commit(
        {
          ...candidate,
          ...this.#spoolAdoption(),
          ...this.#sourceFacts(),
          phase: 'loading',
          maxLagMs: 0,
          uncertainWrites: null,
          ...(hasIndexes && { indexes: STALE_INDEXES }),
        },
        [restoreLibraries(libraries, 'FLUSH')],
      );
    } catch (error) {
      // Snapshots that rkv cannot store are given up, so that the next run takes new ones after the
      // operator has fixed the data. They are kept if the source is lost, as they may be the last
      // copy.
      const source = await this.#inspectSource().catch(() => []);
      if (toRkvError(error).kind === 'usage' && hasKeptHistory(session.checkpoint, source))
        await session.commit({ candidate: undefined, obsoleteSpool: candidate.spool });
      throw error;
    }
    removeSpools({ obsoleteSpool: session.checkpoint.obsoleteSpool });
  }

  async *#readSnapshot(
    index: number,
    options: Omit<ReadOptions, 'hasTargetDatabase'>,
    signal: AbortSignal,
  ) {
    const { sourceDatabase: database, targetDatabase } = this.#session.checkpoint;
    const path = (this.#spool as ReplicationSpool).path(index, 'rdb');
    const file = new SeekableFile(path);
    try {
      await verifyRdb(file, path, () => signal.throwIfAborted());
      yield* readRdb(file, path, {
        ...options,
        database,
        hasTargetDatabase: targetDatabase !== null,
      });
    } finally {
      file.close();
    }
  }

  /** Replaces rkv's keys by the spool's snapshots, unless that has been done. */
  async #loadSnapshots(signal: AbortSignal): Promise<void> {
    const session = this.#session;
    const spool = this.#spool as ReplicationSpool;
    while (session.checkpoint.phase === 'loading') {
      this.#phase = 'copying';
      this.#copied = { keys: 0, bytes: 0 };
      for (const [i, link] of this.#links.entries()) link.snapshotBytes = spool.snapshotBytes(i);
      await session.restart();
      try {
        const masters: MasterCheckpoint[] = [];
        for (const [index, master] of session.checkpoint.masters.entries())
          masters.push({ ...master, skipped: await this.#loadSnapshot(index, signal) });
        await spool.syncNames();
        await session.endCopy();
        await session.commit({ phase: 'following', masters });
      } catch (thrown) {
        signal.throwIfAborted();
        const error = toRkvError(thrown);
        if (!isRepeatable(error) || error.code === 'FULL') throw error;
        // The writes of a copy have no checkpoint, so resending one might repeat it.
        this.#options.warn(`${error.message}; loading the snapshot again`);
        await sleepOrThrow(POLL_MS, signal);
      }
    }
    for (const index of this.#links.keys()) rmSync(spool.path(index, 'rdb'), { force: true });
  }

  /** Writes one master's snapshot to rkv. Returns the number of skipped keys. */
  async #loadSnapshot(index: number, signal: AbortSignal): Promise<number> {
    const { id, checkpoint } = this.#session;
    const database = checkpoint.targetDatabase ?? undefined;
    const journal = (this.#spool as ReplicationSpool).path(index, 'skipped');
    rmSync(journal, { force: true });
    const skipped = new SkippedKeys(journal, 0, this.#options.onSkipped);
    const onUnsupported = (error: RkvError, key?: KeyName): void => {
      this.#options.onUnsupported(error);
      this.#options.onSkipped(error);
      const name = decodeBytesField('key', key?.key, key?.keyBase64);
      skipped.add({ database: database ?? key?.database ?? 0, name });
    };
    const records = this.#readSnapshot(
      index,
      { onUnsupported, onLibrary: () => undefined },
      signal,
    );
    const before = this.#copied;
    const { snapshotBytes } = this.#links[index] as ReplicationLink;
    const report = ({ keys, fraction = 0 }: Totals): void => {
      this.#copied = { keys: before.keys + keys, bytes: before.bytes + fraction * snapshotBytes };
    };
    const client = importClient(this.#client, id, { ...WRITE_OPTIONS, signal });
    const totals = await importRecords(client, records, {
      database,
      onUnsupported,
      report,
    });
    report({ ...totals, fraction: 1 });
    skipped.save();
    return skipped.size;
  }

  /**
   * Applies the streams until the links have stopped and the spool is drained. A change that cannot be
   * translated stops the links, and its error is thrown after the changes before it have been applied.
   *
   * @param receiving - Stops the links. Null if they are not running.
   */
  async #follow(receiving: AbortController | null, signal: AbortSignal): Promise<void> {
    const start = this.#session.checkpoint;
    const spool = this.#spool as ReplicationSpool;
    const skipped = start.masters.map(
      ({ offset }, i) => new SkippedKeys(spool.path(i, 'skipped'), offset, this.#options.onSkipped),
    );
    if (sum(skipped.map(({ size }) => size)) !== countSkipped(start))
      throw new RecopyNeeded('the list of skipped keys in the spool is damaged');
    const streams = this.#links.map(
      (link, i) => new CommandStream(link, start.masters[i] as MasterCheckpoint, start, skipped[i]),
    );
    const errors: unknown[] = [];
    this.#phase = 'following';
    this.#maxLagMs = start.maxLagMs;
    for (let nextIndexCopyAt = 0; ;) {
      signal.throwIfAborted();
      const areIndexesDue =
        this.#session.checkpoint.indexes?.areStale && performance.now() >= nextIndexCopyAt;
      if (areIndexesDue && receiving?.signal.aborted === false) {
        await this.#copyIndexes();
        nextIndexCopyAt = performance.now() + POLL_MS;
      }
      const { masters, maxLagMs, sequence } = this.#session.checkpoint;
      const batch = takeBatch(streams, sequence, (error) => errors.push(error));
      if (errors.length > 0) receiving?.abort();
      for (const keys of skipped) keys.save();
      const isCheckpointOutdated =
        maxLagMs < this.#maxLagMs ||
        this.#links.some((link, i) => link.replicationId !== masters[i]?.replicationId);
      if (batch.length > 0 || isCheckpointOutdated) await this.#applyOrBisect(batch);
      else if (errors.length > 0) throw errors[0];
      else if (receiving === null || receiving.signal.aborted) return;
      else await sleep(IDLE_MS);
    }
  }

  /**
   * Makes rkv's indexes equal to the source's current ones, unless the source is unavailable. They may be
   * ahead of the keys. That is harmless, since the stream has yet to announce those changes.
   */
  async #copyIndexes(): Promise<void> {
    const session = this.#session;
    const { checkpoint } = session;
    const source = await this.#findMasters()
      .then(async (masters) => {
        const indexes = await readSourceIndexes(masters, checkpoint);
        // A source that has restarted without its data has no indexes either.
        const states = await Promise.all(masters.map(inspectMaster));
        return hasKeptHistory(checkpoint, states) ? indexes : null;
      })
      .catch((error) => (error instanceof RkvError ? null : Promise.reject(error)));
    if (source === null) return;
    if (!checkpoint.indexes && source.definitions.length + source.omitted.length === 0) return;
    // An importer that takes over from here must finish the copy before a cutover.
    const run = (command: Command) => session.commit({ indexes: STALE_INDEXES }, [command]);
    const existing = await session.retry(() => readIndexes(this.#client));
    for (const removal of source.isListed ? removalsFor(source.definitions, existing) : [])
      await run(removal);
    const { copied, omitted } = await copyIndexes(source, existing, run);
    const { dialect } = source;
    if (dialect !== null && copied.length > 0)
      await session.retry(() => setDialect(this.#client, dialect));
    for (const omission of omitted)
      if (!this.#omittedIndexes.includes(omission)) this.#options.warn(describeOmission(omission));
    this.#omittedIndexes = omitted;
    // Every batch carries the checkpoint, and a source may have thousands of indexes.
    const stored = omitted.slice(0, MAX_STORED_INDEX_OMISSIONS);
    if (stored.length < omitted.length)
      stored.push(`${omitted.length - stored.length} more search indexes`);
    await session.commit({
      indexes: { areStale: false, omitted: stored },
      ...(source.isListed && { aliases: aliasesOf(source.definitions) }),
    });
  }

  /** Halving a refused batch gets it below the limits of a transaction, or finds the change at fault. */
  async #applyOrBisect(batch: readonly BatchItem[]): Promise<void> {
    try {
      await this.#apply(batch);
    } catch (thrown) {
      const error = toRkvError(thrown);
      if (isImporterFenced(error) || batch[0] === undefined) throw error;
      if (batch.length === 1) throw explainRefusal(batch[0], error);
      await this.#applyOrBisect(batch.slice(0, batch.length >> 1));
      await this.#applyOrBisect(batch.slice(batch.length >> 1));
    }
  }

  /**
   * Commits the changes together with the masters' new offsets, and then acknowledges those to the
   * links.
   */
  async #apply(batch: readonly BatchItem[]): Promise<void> {
    const session = this.#session;
    const commands = batch.flatMap((item) => item.commands);
    // The cutover of a single database watches `writeOffset` to detect clients that still write, so
    // the deletion of an expired key must not move it. Other imports skip this check.
    const isWrite =
      session.checkpoint.sourceDatabase === null ||
      (await session.retry(() => hasWrites(this.#client, commands)));
    const masters = this.#links.map(
      ({ replicationId, isRedis6, isValkey, keepsEmptyDocuments, server }, i) => {
        const stored = session.checkpoint.masters[i] as MasterCheckpoint;
        const changes = batch.filter(({ master }) => master === i);
        const lastWrite = changes.findLast((change) => isWrite && change.commands.length > 0);
        const writeOffset = lastWrite?.end.offset ?? stored.writeOffset ?? stored.offset;
        return {
          ...stored,
          ...changes.at(-1)?.end,
          replicationId,
          isRedis6,
          isValkey,
          keepsEmptyDocuments,
          writeOffset,
          ...(server && { server }),
        };
      },
    );
    const appliedUntil = this.#appliedUntil;
    // Redis 6 replicates relative TTLs, so its keys expire later in rkv by the importer's lag.
    const hasRelativeTtls = commands.length > 0 && this.#links.some((link) => link.isRedis6);
    const maxLagMs = () =>
      Math.max(this.#maxLagMs, hasRelativeTtls ? Date.now() - appliedUntil : 0);
    for (const omission of batch.flatMap(({ omitted }) => omitted)) this.#reportOmission(omission);
    const uncertainWrites = this.#reportUncertainWrites(batch);
    // A flush drops rkv's indexes, which may be newer than the flush, or have survived it in the source.
    const changesIndexes =
      batch.some((change) => change.changesIndexes) ||
      (session.checkpoint.indexes !== undefined &&
        commands.some(({ name }) => name.startsWith('flush')));
    const { aliases: known = [] } = session.checkpoint;
    const aliases = [...new Set([...known, ...batch.flatMap((change) => change.aliases)])];
    await session.commit(
      {
        ...this.#spoolAdoption(),
        ...this.#sourceFacts(),
        ...(changesIndexes && { indexes: STALE_INDEXES, aliases }),
        uncertainWrites,
        masters,
        appliedUntil,
        maxLagMs: maxLagMs(),
      },
      commands,
    );
    this.#maxLagMs = maxLagMs();
    this.#commands += commands.length;
    for (const [i, { offset }] of masters.entries()) this.#links[i]?.acknowledge(offset);
  }
}
