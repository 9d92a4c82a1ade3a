/**
 * The checkpoint of an online restore: one key in each database that it writes to. Every transaction of
 * the restore watches and advances it, so a rerun handles no key twice, and fences off the earlier run.
 * It is an ordinary key, so that a FLUSHDB removes it together with the keys that it counts as restored.
 */
import { type Static, Type } from '@sinclair/typebox';
import { Value } from '@sinclair/typebox/value';
import { RESTORE_PROGRESS_KEY } from '../../api/backup.js';
import { USER_DATABASES } from '../../api/limits.js';
import { bulk, isArrayReply, type Reply, unwrapReply, type WriteReply } from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import type { Client } from '../../client/client.js';
import { must } from '../../common/assert.js';
import { asBuffer } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { ATOMIC, encodeExec, type Watched } from '../../kv/commands/transaction.js';
import type { Transaction } from '../migrate/key-writer.js';

export type Target = Pick<Client, 'execute'>;

const Count = Type.Integer({ minimum: 0 });
/** Keys by outcome. In one database, their sum is the position in the backup. */
const KeyCounts = Type.Object({
  created: Count,
  replaced: Count,
  kept: Count,
  expired: Count,
  locks: Count,
});
const Checkpoint = Type.Object({ restore: Type.String(), counts: KeyCounts });

export type KeyCounts = Static<typeof KeyCounts>;
export type Outcome = keyof KeyCounts;

const NO_KEYS: Readonly<KeyCounts> = { created: 0, replaced: 0, kept: 0, expired: 0, locks: 0 };
const OUTCOMES = Object.keys(NO_KEYS) as Outcome[];
const KEY = bulk(RESTORE_PROGRESS_KEY);

export const totalKeys = (counts: KeyCounts): number =>
  OUTCOMES.reduce((sum, outcome) => sum + counts[outcome], 0);

const command = (name: string, database: number, ...args: Uint8Array[]): Command => ({
  name,
  database,
  args: [KEY, ...args],
});

const takenOver = (): RkvError =>
  new RkvError(
    'CONFLICT',
    'another command has taken over or aborted this restore, or has deleted its keys',
    { hint: 'run it again only if the keys were deleted again, because it may start over' },
  );

/** Returns the revisions to watch, which are positive for keys that exist. Linearizable. */
export const readRevisions = async (
  target: Target,
  database: number,
  keys: readonly Uint8Array[],
): Promise<number[]> =>
  keys.length === 0
    ? []
    : unwrapReply<number[]>(await target.execute({ name: 'rkv.revision', database, args: keys }));

/** Returns the replies, or null if a watched key has changed. */
async function transact(target: Target, transaction: Transaction): Promise<Reply[] | null> {
  const replies = unwrapReply(await target.execute(encodeExec(transaction, 0)));
  return isArrayReply(replies) ? [...replies] : null;
}

/** Like `transact`, but a failed command throws and nothing is written, so no checkpoint counts its key. */
async function transactOrRollBack(
  target: Target,
  { watched, commands }: Transaction,
): Promise<Reply[] | null> {
  const header = { name: ATOMIC, database: 0, args: [] };
  const replies = await transact(target, { watched, commands: [header, ...commands] });
  return replies?.slice(1) ?? null;
}

/** Any client may have overwritten the key. */
function parseCheckpoint(reply: Reply): Static<typeof Checkpoint> | null {
  try {
    const json: unknown = JSON.parse(asBuffer(reply as Uint8Array).toString());
    return Value.Check(Checkpoint, json) ? json : null;
  } catch {
    return null;
  }
}

/** Ends an online restore, and keeps the keys that it has written. Returns whether there was one. */
export async function abortOnlineRestore(target: Target): Promise<boolean> {
  const commands = USER_DATABASES.map((database) => command('del', database));
  return must(await transact(target, { watched: [], commands }), 'replies').includes(1);
}

export class RestoreProgress {
  readonly #target: Target;
  readonly #restore: string;
  readonly #counts = new Map<number, KeyCounts>();
  readonly #revisions = new Map<number, number>();

  private constructor(target: Target, restore: string) {
    this.#target = target;
    this.#restore = restore;
  }

  /**
   * Reads how far earlier runs have come. Changes nothing.
   *
   * @param restore - Identifies the backup and the options, in words that an error can quote.
   * @throws {RkvError} `CONFLICT` if a different online restore is unfinished.
   */
  static async read(target: Target, restore: string): Promise<RestoreProgress> {
    const progress = new RestoreProgress(target, restore);
    await Promise.all(USER_DATABASES.map((database) => progress.#read(database)));
    return progress;
  }

  /** The counts of all databases together. */
  get total(): KeyCounts {
    const total = { ...NO_KEYS };
    for (const counts of this.#counts.values())
      for (const outcome of OUTCOMES) total[outcome] += counts[outcome];
    return total;
  }

  counts(database: number): KeyCounts {
    return this.#counts.get(database) ?? NO_KEYS;
  }

  /** Sets the counts in memory only, for a dry run. */
  simulate(database: number, counts: KeyCounts): void {
    this.#counts.set(database, counts);
  }

  /** Writes the checkpoints, after which no request of an earlier run can commit. */
  async claim(databases: readonly number[]): Promise<void> {
    const commands = databases.map((database) => this.#set(database, this.counts(database)));
    const watched = USER_DATABASES.map((database) => this.#watch(database));
    const replies = await transactOrRollBack(this.#target, { watched, commands });
    if (replies === null) throw takenOver();
    for (const [i, database] of databases.entries()) this.#onSet(database, replies[i] as Reply);
  }

  /**
   * Runs a transaction, and stores `counts` with it.
   *
   * @returns False if one of its own watched keys has changed.
   * @throws {RkvError} `CONFLICT` if the checkpoint has changed, or the error of a failed command. In
   *   both cases, nothing was written.
   */
  async commit(
    database: number,
    counts: KeyCounts,
    { watched, commands }: Transaction,
  ): Promise<boolean> {
    const replies = await transactOrRollBack(this.#target, {
      watched: [...watched, this.#watch(database)],
      commands: [...commands, this.#set(database, counts)],
    });
    if (replies === null) {
      const [revision] = await readRevisions(this.#target, database, [KEY]);
      if (revision !== this.#revisions.get(database)) throw takenOver();
      return false;
    }
    this.#onSet(database, replies.at(-1) as Reply);
    this.#counts.set(database, counts);
    return true;
  }

  /** @throws {RkvError} `CONFLICT` if a checkpoint has changed, as when a database that was done is flushed. */
  async check(databases: readonly number[]): Promise<void> {
    await this.#runOnEach('exists', databases);
  }

  /** Like `check`, and deletes the checkpoints. */
  async remove(databases: readonly number[]): Promise<void> {
    await this.#runOnEach('del', databases);
  }

  async #runOnEach(name: string, databases: readonly number[]): Promise<void> {
    const watched = databases.map((database) => this.#watch(database));
    const commands = databases.map((database) => command(name, database));
    if ((await transact(this.#target, { watched, commands })) === null) throw takenOver();
  }

  async #read(database: number): Promise<void> {
    const commands = [command('rkv.revision', database), command('get', database)];
    const [revisions, value] = (await transact(this.#target, { watched: [], commands })) as [
      Reply,
      Reply,
    ];
    this.#revisions.set(database, unwrapReply<[number]>(revisions)[0]);
    if (value === null) return;
    const checkpoint = parseCheckpoint(value);
    if (checkpoint?.restore !== this.#restore)
      throw new RkvError(
        'CONFLICT',
        `the restore of ${checkpoint?.restore ?? 'an unknown backup'} is unfinished`,
        {
          hint: 'rerun that restore, or end it with: rkv backup abort-restore',
        },
      );
    this.#counts.set(database, checkpoint.counts);
  }

  #watch(database: number): Watched {
    return { database, key: KEY, revision: must(this.#revisions.get(database), 'a revision') };
  }

  #set(database: number, counts: KeyCounts): Command {
    return command(
      'rkv.set',
      database,
      Buffer.from(JSON.stringify({ restore: this.#restore, counts })),
    );
  }

  #onSet(database: number, reply: Reply): void {
    const [, revision] = unwrapReply<WriteReply>(reply);
    this.#revisions.set(database, revision);
  }
}
