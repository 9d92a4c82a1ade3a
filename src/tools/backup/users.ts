/** Decides which of a backup's users a restore adds. It never changes or removes a user. */

import type { UserRecord } from '../../api/users.js';
import type { AdminClient } from '../../client/admin.js';
import { retry } from '../../cluster/backup/backup-stream.js';
import { RkvError } from '../../common/errors.js';

interface UserOptions {
  /** Whether to add users to a cluster that has some. They may have been deleted on purpose. */
  readonly addsMissing: boolean;
  /** How long to retry one step, in milliseconds. */
  readonly timeoutMs: number;
}

export class UserRestore {
  /** The backup's users that the cluster lacked, by outcome. */
  added: readonly UserRecord[] = [];
  skipped: readonly UserRecord[] = [];
  readonly #users: AdminClient['users'];
  readonly #options: UserOptions;

  constructor(users: AdminClient['users'], options: UserOptions) {
    this.#users = users;
    this.#options = options;
  }

  /** Returns the names of the cluster's users. */
  async list(): Promise<ReadonlySet<string>> {
    const users = await retry(this.#options.timeoutMs, () => this.#users.list());
    return new Set(users.map(({ name }) => name));
  }

  /**
   * Adds users during a full restore, except for a cluster's first ones, which would lock this client out.
   *
   * @returns The users that `finishRestore` must add.
   */
  async prepareFinish(records: readonly UserRecord[]): Promise<readonly UserRecord[]> {
    const existing = await this.list();
    if (existing.size === 0) {
      this.added = records;
      return records;
    }
    this.#choose(records, existing);
    await this.add();
    return [];
  }

  /**
   * Chooses the users to `add` to a serving cluster.
   *
   * @throws {RkvError} `CONFLICT` if they would turn on access control.
   */
  async plan(records: readonly UserRecord[]): Promise<void> {
    const existing = await this.list();
    this.#choose(records, existing);
    if (existing.size === 0 && this.added.length > 0)
      throw new RkvError(
        'CONFLICT',
        "the cluster has no users, so the backup's would lock its clients out",
        {
          hint: 'omit --add-users, or first turn on access control with rkv user add',
        },
      );
  }

  async add(): Promise<void> {
    if (this.added.length > 0)
      await retry(this.#options.timeoutMs, () => this.#users.import(this.added));
  }

  #choose(records: readonly UserRecord[], existing: ReadonlySet<string>): void {
    const missing = records.filter(({ name }) => !existing.has(name));
    if (this.#options.addsMissing) this.added = missing;
    else this.skipped = missing;
  }
}
