/**
 * Reconciles a backup's function libraries with the cluster's, which survive FLUSHALL. Two libraries
 * conflict if they have the same name, or a function of the same name.
 */
import { bulk, isErrorReply, type Reply, replyError, unwrapReply } from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import type { Client } from '../../client/client.js';
import { toByteKey } from '../../common/bytes.js';
import { encodeExec } from '../../kv/commands/transaction.js';
import { functionId, type StoredLibrary } from '../../kv/scripting/function-store.js';
import { throwFirstError } from '../migrate/key-writer.js';

/**
 * Which conflicting libraries of the cluster give way: none (`keep`), those that the backup has under
 * the same name (`update`), or all (`replace`).
 */
export type LibraryPolicy = 'keep' | 'update' | 'replace';

/** Names of libraries. Those that are identical in the backup and the cluster are not listed. */
export interface LibraryReport {
  readonly added: readonly string[];
  readonly replaced: readonly string[];
  /** Libraries of the cluster that gave way to one of another name. */
  readonly deleted: readonly string[];
  /** Libraries of the backup that were not loaded. */
  readonly skipped: readonly string[];
}

interface Library {
  readonly name: string;
  readonly source: Uint8Array;
  readonly functionIds: readonly string[];
}

interface Load extends Library {
  /** The names of the cluster's libraries that conflict with this one. */
  readonly conflicts: readonly string[];
}

const command = (verb: string, ...args: Uint8Array[]): Command => ({
  name: `function|${verb}`,
  database: 0,
  args,
});
const namesOf = (libraries: readonly Library[]): string[] => libraries.map(({ name }) => name);

/** The libraries to delete before a load. FUNCTION LOAD itself replaces the one of the same name. */
const otherConflicts = ({ name, conflicts }: Load): string[] =>
  conflicts.filter((other) => other !== name);

function field<Value>(map: Reply, name: string): Value {
  const { items } = map as { readonly items: readonly Reply[] };
  const index = items.findIndex((item, i) => i % 2 === 0 && toByteKey(item as Uint8Array) === name);
  return items[index + 1] as Value;
}

function findConflicts(
  { name, source, functions }: StoredLibrary,
  existing: readonly Library[],
): Load {
  const ids = new Set(functions.map(([each]) => functionId(each)));
  const conflicts = existing.filter(
    (other) => other.name === name || other.functionIds.some((id) => ids.has(id)),
  );
  return { name, source, functionIds: [...ids], conflicts: namesOf(conflicts) };
}

function allowedLoads(loads: readonly Load[], policy: LibraryPolicy): readonly Load[] {
  if (policy === 'replace') return loads;
  const replaceable = new Set(policy === 'update' ? namesOf(loads) : []);
  const allowed = loads.filter(({ conflicts }) => conflicts.every((name) => replaceable.has(name)));
  // Skipping a library keeps the cluster's version of it, which may conflict with further ones.
  return allowed.length === loads.length ? allowed : allowedLoads(allowed, policy);
}

export class LibraryRestore {
  report: LibraryReport = { added: [], replaced: [], deleted: [], skipped: [] };
  readonly #client: Pick<Client, 'execute'>;
  readonly #policy: LibraryPolicy | null;
  #loads: readonly Load[] = [];

  /** @param policy - Null loads nothing, and only reports the libraries that differ. */
  constructor(client: Pick<Client, 'execute'>, policy: LibraryPolicy | null) {
    this.#client = client;
    this.#policy = policy;
  }

  /** @throws {RkvError} `NOT_ALLOWED` unless the user may list and change libraries. */
  async checkRights(): Promise<void> {
    unwrapReply(await this.#client.execute(command('list')));
    // No library has an empty name.
    const reply = await this.#client.execute(command('delete', bulk('')));
    if (isErrorReply(reply) && reply.code !== 'NOT_FOUND') throw replyError(reply);
  }

  /** Chooses the libraries to `load`, and fills in the report. Changes nothing. */
  async plan(libraries: readonly StoredLibrary[]): Promise<void> {
    if (libraries.length === 0) return;
    const existing = await this.#list();
    const differing = libraries
      .filter(({ source }) => !existing.some((other) => Buffer.compare(other.source, source) === 0))
      .map((library) => findConflicts(library, existing));
    this.#loads = this.#policy === null ? [] : allowedLoads(differing, this.#policy);
    const loaded = namesOf(this.#loads);
    const displaced = new Set(this.#loads.flatMap(({ conflicts }) => conflicts));
    this.report = {
      added: loaded.filter((name) => !displaced.has(name)),
      replaced: loaded.filter((name) => displaced.has(name)),
      deleted: [...displaced].filter((name) => !loaded.includes(name)),
      skipped: namesOf(differing).filter((name) => !loaded.includes(name)),
    };
  }

  /** Loads the chosen libraries, each atomically with the deletions that it needs. */
  async load(): Promise<void> {
    const displaced = new Set<string>();
    for (const load of this.#loads) {
      const deletions = otherConflicts(load).filter((name) => !displaced.has(name));
      const commands = [
        ...deletions.map((name) => command('delete', bulk(name))),
        command('load', bulk('REPLACE'), load.source),
      ];
      throwFirstError(
        unwrapReply<Reply[]>(await this.#client.execute(encodeExec({ watched: [], commands }, 0))),
      );
      for (const name of load.conflicts) displaced.add(name);
    }
  }

  /** Prepares a full restore, and returns the names of the libraries that are left for the nodes to load. */
  async resolveConflicts(libraries: readonly StoredLibrary[]): Promise<ReadonlySet<string>> {
    await this.plan(libraries);
    if (this.#loads.flatMap(otherConflicts).length === 0) return new Set(namesOf(this.#loads));
    // The nodes cannot delete a library atomically with loading its replacement.
    await this.load();
    return new Set();
  }

  async #list(): Promise<Library[]> {
    const reply = await this.#client.execute(command('list', bulk('WITHCODE')));
    // The admin right alone allows a full restore, which succeeds unless libraries of different names conflict.
    if (isErrorReply(reply) && reply.code === 'NOT_ALLOWED') return [];
    return unwrapReply<Reply[]>(reply).map((library) => ({
      name: toByteKey(field(library, 'library_name')),
      source: field(library, 'library_code'),
      functionIds: field<Reply[]>(library, 'functions').map((each) =>
        functionId(field(each, 'name')),
      ),
    }));
  }
}
