/**
 * `rkv import --follow`: copies a snapshot of every master, then applies their command streams.
 *
 * - Every batch of commands also compare-and-sets the checkpoint. Resending a batch is therefore safe,
 *   a restarted importer resumes exactly once, and a replaced importer can write nothing.
 * - Nothing on the importer's disk needs to survive, since a master's backlog supplies it again.
 * - Whenever the streams cannot be resumed, the importer aborts the import, which deletes its keys, and
 *   starts another. It never does so after losing the import, or two importers would take turns forever.
 */

import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { IMPORT_BACKUP_ID } from '../../api/backup.js';
import { RkvError, toRkvError } from '../../api/errors.js';
import { MAX_REQUEST_BYTES, MAX_VALUE_BYTES } from '../../api/limits.js';
import { bulk, unwrapReply } from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import { retryFor } from '../../api/retry.js';
import type { Client } from '../../client/client.js';
import { linkSignals, sleepUnlessAborted } from '../../common/abort.js';
import { Backoff } from '../../common/backoff.js';
import { encodeExec } from '../../kv/commands/transaction.js';
import {
  type Checkpoint,
  importClient,
  importHeader,
  latestImport,
  type MasterCheckpoint,
  readCheckpoint,
} from './checkpoint.js';
import { type Change, CommandStream, cannotApply } from './command-stream.js';
import { finishImport, isCutOver, isRepeatable } from './cutover.js';
import { importRecords } from './import.js';
import { readRdb, verifyRdb } from './rdb-file.js';
import type { Totals } from './records.js';
import { findMasters, inspectMaster, type RedisMaster, type RedisOptions } from './redis-source.js';
import { RecopyNeeded, ReplicationLink } from './replication.js';
import { SeekableFile } from './seekable-file.js';

const MAX_BATCH_CHANGES = 1000;
const MAX_BATCH_BYTES = 256 * 1024;
/** Outlasts a long command, and lets the client retry under one request ID through an outage. */
const WRITE_OPTIONS = { timeoutMs: 5 * 60 * 1000 };
/** A frozen server must not delay the switch to its successor for long. */
const MAX_SOURCE_TIMEOUT_MS = 5000;
const MAX_CLAIM_ATTEMPTS = 10;
/** Spaces out repeated copies, since each one makes the masters fork. */
const RECOPY_BACKOFF = new Backoff(1000, 60_000);
const IDLE_MS = 10;
const POLL_MS = 1000;

export interface FollowOptions {
  readonly source: RedisOptions;
  readonly targetDatabase: number | null;
  /** Whether a new import may start although the previous one was cut over. */
  readonly startsAgain: boolean;
  readonly spoolDirectory?: string | undefined;
  /** Called for a key of a snapshot that rkv cannot store. The key is skipped unless this throws. */
  readonly onUnsupported: (error: RkvError) => void;
  /** Reports a problem from which the importer recovers by itself. */
  readonly warn: (message: string) => void;
}

export interface FollowStatus {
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
const isFenced = ({ code }: RkvError): boolean =>
  code === 'IMPORT_ENDED' || code === 'IMPORT_CONFLICT';

async function sleepOrThrow(ms: number, signal: AbortSignal): Promise<void> {
  await sleepUnlessAborted(ms, signal);
  signal.throwIfAborted();
}

/** Takes changes from the masters in turn, beginning with `first`, so that none starves. */
function takeBatch(streams: readonly CommandStream[], first: number): BatchItem[] {
  const batch: BatchItem[] = [];
  let bytes = 0;
  for (let turn = first, idle = 0; idle < streams.length; turn++) {
    const master = turn % streams.length;
    const change = streams[master]?.next();
    idle = change ? 0 : idle + 1;
    if (!change) continue;
    bytes += change.bytes;
    if (batch.push({ ...change, master }) === MAX_BATCH_CHANGES || bytes >= MAX_BATCH_BYTES) break;
  }
  return batch;
}

function explainRefusal({ commands, offset, bytes }: Change, error: RkvError): Error {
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
  return cannotApply(command, offset, reason);
}

export class Follower {
  readonly #client: Client;
  readonly #options: FollowOptions;
  readonly #owner = randomUUID();
  /** The servers that can name the masters, by address. `#findMasters` asks the first one. */
  readonly #seeds = new Map<string, RedisOptions>();
  /** The import and its stored checkpoint. The checkpoint is null while the import is being replaced. */
  #import: { readonly id: number; checkpoint: Checkpoint | null } | null = null;
  #links: ReplicationLink[] = [];
  /** The last change applied, by the index of its master. */
  #applied = new Map<number, Change>();
  #phase: FollowStatus['phase'] = 'connecting';
  #copied = { keys: 0, bytes: 0 };
  #commands = 0;
  #maxLagMs = 0;

  constructor(client: Client, options: FollowOptions) {
    this.#client = client;
    this.#options = options;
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
   *   if the cluster is not empty or has been cut over; `USAGE` or `LIMIT` for what rkv cannot apply.
   */
  async run(): Promise<void> {
    const latest = await latestImport(this.#client);
    if (latest?.phase === 'finishing') return finishImport(this.#client, latest.id);
    await this.#refuseAfterCutover();
    // A mistake in the options must not displace a running importer.
    SeekableFile.temporary(this.#options.spoolDirectory).close();
    const masters = await this.#findMasters();
    await Promise.all(masters.map(inspectMaster));
    const stop = new AbortController();
    try {
      await this.#claim();
      this.#watchImport(stop.signal).catch((error) => stop.abort(error));
      await this.#replicateAndRecopy(masters, stop.signal);
    } catch (error) {
      const id = this.#import?.id;
      if (id === undefined || !(await this.#retry(() => isCutOver(this.#client, id)))) throw error;
      await this.#retry(() => finishImport(this.#client, id));
    } finally {
      stop.abort();
    }
  }

  get #appliedUntil(): number {
    return Math.min(Date.now(), ...this.#links.map((link) => link.appliedUntil));
  }

  get #checkpoint(): Checkpoint {
    return this.#import?.checkpoint as Checkpoint;
  }

  readonly #addSeed = (seed: RedisOptions): void => {
    this.#seeds.set(`${seed.host}:${seed.port}`, seed);
  };

  /** After a failure, the next call asks another server. */
  #findMasters(): Promise<RedisMaster[]> {
    const [address, seed] = [...this.#seeds][0] as [string, RedisOptions];
    return findMasters(seed, this.#addSeed).catch((error) => {
      this.#seeds.delete(address);
      this.#addSeed(seed);
      throw error;
    });
  }

  /** Repeats an idempotent call for as long as rkv is unavailable. */
  #retry<T>(call: () => Promise<T>): Promise<T> {
    const shouldRetry = (error: RkvError): boolean => {
      if (isRepeatable(error)) this.#options.warn(`${error.message}; retrying`);
      return isRepeatable(error);
    };
    return retryFor(Infinity, POLL_MS, shouldRetry, call);
  }

  /** Atomically runs the commands and updates the checkpoint. */
  async #commit(update: Partial<Checkpoint>, commands: readonly Command[] = []): Promise<void> {
    const current = this.#import;
    if (current === null) return;
    const next: Checkpoint = {
      phase: 'copying',
      sourceDatabase: this.#options.source.database,
      targetDatabase: this.#options.targetDatabase,
      maxLagMs: 0,
      appliedUntil: 0,
      masters: [],
      ...current.checkpoint,
      ...update,
      owner: this.#owner,
      sequence: (current.checkpoint?.sequence ?? 0) + 1,
    };
    const header = importHeader(current.id, current.checkpoint, next);
    const batch = encodeExec({ watched: [], commands: [header, ...commands] }, 0);
    await this.#retry(() => this.#client.execute(batch, WRITE_OPTIONS).then(unwrapReply));
    current.checkpoint = next;
  }

  /**
   * A supervisor may restart the importer after the cutover. If the application had drained its queues
   * by then, a new copy would bring the finished jobs back and make the cluster read-only.
   */
  async #refuseAfterCutover(): Promise<void> {
    if (this.#options.startsAgain) return;
    const latest = await this.#retry(() => latestImport(this.#client));
    if (latest?.phase === 'finished')
      throw new RkvError('CONFLICT', 'this cluster has already been cut over', {
        hint: '--again, if that was a rehearsal and the cluster is empty now',
      });
  }

  /** Takes over an open import, which fences off the delayed batches of its previous importer. */
  #claim(): Promise<void> {
    const { source, targetDatabase } = this.#options;
    const shouldRetry = (error: RkvError, failures: number): boolean =>
      isFenced(error) && failures < MAX_CLAIM_ATTEMPTS;
    return retryFor(Infinity, IDLE_MS, shouldRetry, async () => {
      this.#import = await this.#retry(() => readCheckpoint(this.#client));
      const stored = this.#import?.checkpoint;
      if (!stored) return;
      if (stored.sourceDatabase !== source.database || stored.targetDatabase !== targetDatabase)
        throw new RkvError('CONFLICT', 'the open import was started with other databases', {
          hint: 'use the same URL and --database, or discard it with: rkv import --abort',
        });
      await this.#commit({});
    });
  }

  /** Notices the end of the import even while there is nothing to write. */
  async #watchImport(signal: AbortSignal): Promise<never> {
    for (;;) {
      await sleepOrThrow(POLL_MS, signal);
      const watched = this.#import;
      if (!watched?.checkpoint) continue;
      const latest = await this.#client.admin.backup.getRestore().catch(() => null);
      if (latest === null || watched !== this.#import || !watched.checkpoint) continue;
      if (latest.id !== watched.id || latest.phase !== 'loading')
        throw new RkvError('IMPORT_ENDED', 'another command has aborted or restarted the import');
    }
  }

  async #watchMasters(slots: string, signal: AbortSignal): Promise<never> {
    for (;;) {
      await sleepOrThrow(POLL_MS, signal);
      const masters = await this.#findMasters().catch(() => null);
      if (masters === null || signal.aborted) continue;
      if (slotMap(masters) !== slots) throw new RecopyNeeded('slots have moved');
      for (const [i, master] of masters.entries()) this.#links[i]?.redirect(master);
    }
  }

  /** Waits until the source is available and, if it is a cluster, has stopped moving slots. */
  async #settledMasters(signal: AbortSignal): Promise<RedisMaster[]> {
    for (let previous = ''; ; await sleepOrThrow(POLL_MS, signal)) {
      try {
        const masters = await this.#findMasters();
        const states = await Promise.all(masters.map(inspectMaster));
        if (states.some(({ isMigrating }) => isMigrating))
          throw new RkvError('CONFLICT', 'the Redis Cluster is migrating slots');
        if (slotMap(masters) === previous) return masters;
        previous = slotMap(masters);
      } catch (thrown) {
        const { code, message } = toRkvError(thrown);
        if (code !== 'UNREACHABLE' && code !== 'CONFLICT') throw thrown;
        this.#options.warn(`${message}; waiting`);
        previous = '';
      }
    }
  }

  async #replicateAndRecopy(masters: RedisMaster[], signal: AbortSignal): Promise<never> {
    for (let recopies = 0; ; recopies++) {
      const stored = this.#import?.checkpoint;
      try {
        if (stored?.phase === 'following') await this.#replicate(masters, stored, signal);
        else await this.#replicate(await this.#settledMasters(signal), null, signal);
      } catch (error) {
        if (!(error instanceof RecopyNeeded)) throw error;
        this.#phase = 'connecting';
        if (this.#import?.checkpoint) await this.#commit({ phase: 'copying' });
        this.#options.warn(`${error.message}; copying all keys again`);
        await sleepOrThrow(RECOPY_BACKOFF.delayMs(recopies), signal);
      }
    }
  }

  /** @param start - Null to begin with a copy. */
  async #replicate(masters: RedisMaster[], start: Checkpoint | null, parent: AbortSignal) {
    if (start !== null && slotMap(start.masters) !== slotMap(masters))
      throw new RecopyNeeded('slots have moved');
    const stop = linkSignals(parent);
    const { signal } = stop;
    this.#links = masters.map((master, i) => {
      const position = start && {
        ...(start.masters[i] as MasterCheckpoint),
        at: start.appliedUntil,
      };
      return new ReplicationLink(master, position, this.#options);
    });
    const tasks = this.#links.map((link) => link.run(signal));
    Promise.all([...tasks, this.#watchMasters(slotMap(masters), signal)]).catch((error) =>
      stop.abort(error),
    );
    try {
      if (start === null) await this.#copy(signal);
      await this.#follow(signal);
    } finally {
      stop.abort();
      for (const link of this.#links) link.close();
    }
  }

  /** Replaces any open import by an empty one, and returns its ID. */
  async #restartImport(): Promise<number> {
    const { backup } = this.#client.admin;
    const previous = this.#import;
    if (previous !== null) {
      // Confirms that the import is still this importer's to abort.
      if (previous.checkpoint !== null) await this.#commit({});
      previous.checkpoint = null;
      await this.#retry(() => backup.abortRestore(previous.id));
    }
    // Another importer may have come and gone while this one waited for its snapshots.
    await this.#refuseAfterCutover();
    const request = { backupId: IMPORT_BACKUP_ID, revision: 0, wallOffsetMs: 0 };
    const { id } = await this.#retry(() => backup.startRestore(request));
    this.#import = { id, checkpoint: null };
    // Of several importers that have started this import, only one stores its first checkpoint.
    await this.#commit({}, previous ? [{ name: 'function|flush', database: 0, args: [] }] : []);
    return id;
  }

  async #copy(signal: AbortSignal): Promise<void> {
    const links = this.#links;
    // A master that refuses to replicate must leave the cluster as it is.
    while (links.some(({ snapshot }) => snapshot === null)) await sleepOrThrow(IDLE_MS, signal);
    const id = await this.#restartImport();
    this.#phase = 'receiving';
    this.#copied = { keys: 0, bytes: 0 };
    while (links.some(({ state }) => state === 'receiving')) await sleepOrThrow(IDLE_MS, signal);
    this.#phase = 'copying';
    for (const link of links) {
      await this.#load(id, link, signal).catch((thrown) => {
        signal.throwIfAborted();
        const error = toRkvError(thrown);
        // The writes of a copy have no checkpoint, so resending one might repeat it.
        throw isRepeatable(error) && error.code !== 'FULL'
          ? new RecopyNeeded(error.message)
          : error;
      });
      link.discardSnapshot();
    }
    const masters = links.map(({ position }) => ({ ...position, database: 0 }));
    await this.#commit({ phase: 'following', masters, appliedUntil: this.#appliedUntil });
  }

  async #load(id: number, link: ReplicationLink, signal: AbortSignal): Promise<void> {
    const { source, targetDatabase, onUnsupported } = this.#options;
    const file = link.snapshot as SeekableFile;
    const name = "the master's snapshot";
    await verifyRdb(file, name, () => signal.throwIfAborted());
    const libraries: Command[] = [];
    const records = readRdb(file, name, {
      database: source.database,
      hasTargetDatabase: targetDatabase !== null,
      onUnsupported,
      onLibrary: (code) =>
        libraries.push({ name: 'function|load', database: 0, args: [bulk('REPLACE'), code] }),
    });
    const before = this.#copied;
    const report = ({ keys, fraction = 0 }: Totals): void => {
      this.#copied = { keys: before.keys + keys, bytes: before.bytes + fraction * file.length };
    };
    const client = importClient(this.#client, id, { ...WRITE_OPTIONS, signal });
    const database = targetDatabase ?? undefined;
    const totals = await importRecords(client, records, { database, onUnsupported, report });
    report({ ...totals, fraction: 1 });
    if (link === this.#links[0]) for (const command of libraries) await this.#commit({}, [command]);
  }

  async #follow(signal: AbortSignal): Promise<never> {
    const start = this.#checkpoint;
    const streams = this.#links.map(
      (link, i) => new CommandStream(link, start.masters[i] as MasterCheckpoint, start),
    );
    this.#phase = 'following';
    this.#maxLagMs = start.maxLagMs;
    this.#applied.clear();
    for (;;) {
      signal.throwIfAborted();
      const { masters, maxLagMs, sequence } = this.#checkpoint;
      const batch = takeBatch(streams, sequence);
      const isOutdated =
        maxLagMs < this.#maxLagMs ||
        this.#links.some((link, i) => link.replicationId !== masters[i]?.replicationId);
      await (batch.length > 0 || isOutdated ? this.#applyOrBisect(batch) : sleep(IDLE_MS));
    }
  }

  /** Halving a refused batch gets it below the limits of a transaction, or finds the change at fault. */
  async #applyOrBisect(batch: readonly BatchItem[]): Promise<void> {
    try {
      await this.#apply(batch);
    } catch (thrown) {
      const error = toRkvError(thrown);
      if (isFenced(error) || batch[0] === undefined) throw error;
      if (batch.length === 1) throw explainRefusal(batch[0], error);
      await this.#applyOrBisect(batch.slice(0, batch.length >> 1));
      await this.#applyOrBisect(batch.slice(batch.length >> 1));
    }
  }

  async #apply(batch: readonly BatchItem[]): Promise<void> {
    const ends = new Map(this.#applied);
    for (const item of batch) ends.set(item.master, item);
    const masters = this.#links.map(({ position }, i) => {
      const { offset, database } = ends.get(i) ?? (this.#checkpoint.masters[i] as MasterCheckpoint);
      return { ...position, offset, database };
    });
    // While a command is half applied, neither a cutover nor a restarted importer may use the checkpoint.
    const phase = [...ends.values()].some(({ isPartial }) => isPartial) ? 'copying' : 'following';
    const commands = batch.flatMap((item) => item.commands);
    const appliedUntil = this.#appliedUntil;
    const hasRelativeTtls = commands.length > 0 && this.#links.some((link) => link.isRedis6);
    const maxLagMs = () =>
      Math.max(this.#maxLagMs, hasRelativeTtls ? Date.now() - appliedUntil : 0);
    await this.#commit({ phase, masters, appliedUntil, maxLagMs: maxLagMs() }, commands);
    this.#maxLagMs = maxLagMs();
    this.#applied = ends;
    this.#commands += commands.length;
    for (const [i, { offset, isPartial }] of ends)
      if (!isPartial) this.#links[i]?.acknowledge(offset);
  }
}
