/** Reconciles a backup's search indexes with the cluster's. Two conflict if they differ but have one name. */
import { unwrapReply } from '../../api/reply.js';
import type { Client } from '../../client/client.js';
import { retry } from '../../cluster/backup/backup-stream.js';
import { splitAliases, withAliases } from '../../kv/search/language/index-args.js';
import { isSameIndex, readIndexes, refusalOf, setIndex } from '../migrate/indexes.js';
import { displayName, type IndexArgs } from '../migrate/source-indexes.js';
import { ifAllowed } from '../migrate/target.js';

/** `keep` creates only the missing indexes, and `none` only reports the ones that differ. */
export type IndexPolicy = 'keep' | 'replace' | 'none';

/** Names of the backup's indexes. Those that the cluster already has in the same form are not listed. */
export interface IndexReport {
  readonly added: string[];
  readonly replaced: string[];
  /** Not created, because of the policy. */
  readonly skipped: string[];
  /** Refused by the cluster, for example because it has too many other indexes. */
  readonly failed: { readonly name: string; readonly reason: string }[];
}

interface Options {
  readonly isDryRun: boolean;
  /** How long to repeat each call while the cluster is unavailable. */
  readonly timeoutMs: number;
}

/** Leaves out the aliases that the cluster uses, which may have moved on to a newer index. */
function withoutAliasesOf(existing: readonly IndexArgs[], index: IndexArgs): IndexArgs {
  const used = existing.flatMap(({ name, args }) => [name, ...splitAliases(args).aliases]);
  const { aliases, schemaArgs } = splitAliases(index.args);
  const free = aliases.filter((alias) => !used.includes(alias));
  return { name: index.name, args: withAliases(free, schemaArgs) };
}

export class IndexRestore {
  readonly report: IndexReport = { added: [], replaced: [], skipped: [], failed: [] };
  readonly #client: Pick<Client, 'execute'>;
  readonly #policy: IndexPolicy;
  readonly #options: Options;

  constructor(client: Pick<Client, 'execute'>, policy: IndexPolicy, options: Options) {
    this.#client = client;
    this.#policy = policy;
    this.#options = options;
  }

  /** Creates the indexes that the policy allows, and fills in the report. They backfill afterward. */
  async restore(indexes: readonly IndexArgs[]): Promise<void> {
    if (indexes.length === 0) return;
    const listing = retry(this.#options.timeoutMs, () => readIndexes(this.#client));
    // A full restore needs no right to read. Only `keep` depends on what the cluster has.
    const existing = (await (this.#policy === 'keep' ? listing : ifAllowed(listing))) ?? [];
    for (const saved of indexes) {
      const index = this.#policy === 'keep' ? withoutAliasesOf(existing, saved) : saved;
      const other = existing.find(({ name }) => name === index.name);
      if (other !== undefined && isSameIndex(index, other)) continue;
      const name = displayName(index);
      if (this.#policy === 'none' || (this.#policy === 'keep' && other !== undefined)) {
        this.report.skipped.push(name);
        continue;
      }
      const reason = await this.#create(index).then(() => null, refusalOf);
      if (reason !== null) this.report.failed.push({ name, reason });
      else this.report[other === undefined ? 'added' : 'replaced'].push(name);
    }
  }

  async #create(index: IndexArgs): Promise<void> {
    const { isDryRun, timeoutMs } = this.#options;
    if (!isDryRun)
      await retry(timeoutMs, () => this.#client.execute(setIndex(index)).then(unwrapReply));
  }
}
