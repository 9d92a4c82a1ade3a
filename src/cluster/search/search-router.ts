/**
 * Runs the commands on secondary indexes, and passes all other requests to the router behind it.
 *
 * A query takes its index from this node's copy of the catalog. It is authorized and parsed here, sent
 * to every shard, and merged. The shard with the catalog refuses it if the copy was outdated, and the
 * query then starts over with a new copy.
 *
 * @see docs/internals/indexes.md
 */

import {
  BLOCK_INDEX_CLUSTER_VERSION,
  INDEX_EDITS_CLUSTER_VERSION,
  SEARCH_CLUSTER_VERSION,
} from '../../api/cluster-versions.js';
import { type ErrorReply, errorReply, OK, type Reply, setReply } from '../../api/reply.js';
import { LINEARIZABLE } from '../../api/request.js';
import type { IndexStats } from '../../api/search.js';
import { type ByteKey, fromByteKey } from '../../common/bytes.js';
import { needsClusterVersion, RkvError, toRkvError } from '../../common/errors.js';
import type { StepRunner } from '../../common/steps.js';
import { REDIS } from '../../kv/access/categories.js';
import { aclCommands } from '../../kv/access/command-accesses.js';
import {
  deletesDocuments,
  EDIT_INDEX,
  indexAccesses,
  NO_INDEX_TO_DROP,
  needsIndexEdits,
} from '../../kv/commands/search.js';
import { CATALOG_EDITS, indexName } from '../../kv/commands/search-edits.js';
import { CommandError } from '../../kv/handler/errors.js';
import {
  type CommandRequest,
  commandRequest,
  commandsOf,
  isImportBatch,
  type Request,
} from '../../kv/request.js';
import { parseCursorCommand } from '../../kv/search/aggregate/aggregate-args.js';
import { type CatalogEntry, findEntry } from '../../kv/search/catalog-entry.js';
import { schemaOf, servingSchemaOf } from '../../kv/search/language/definition.js';
import { NEEDS_ADDED_FIELD } from '../../kv/search/language/fields.js';
import { parseSearch, withDialect } from '../../kv/search/language/search-args.js';
import { infoReply } from '../../kv/search/query/replies.js';
import type { Schema, Search } from '../../kv/search/types.js';
import { type Access, run } from '../../kv/spec/access.js';
import { arg } from '../../kv/spec/args.js';
import type { MemoryBudget } from '../../memory/budget.js';
import type { IndexDefinition } from '../../storage/store/index/types.js';
import { executeAsync, type Routed, type RoutedResponse, type Router } from '../router/types.js';
import { Aggregations } from './aggregations.js';
import type { AlterFinisher } from './alter-index.js';
import type { CatalogVersion } from './catalog-cache.js';
import type { CursorDeps } from './cursors.js';
import { dropIndex } from './drop-index.js';
import {
  IndexReader,
  type IndexReaderDeps,
  isRestart,
  type Restart,
  type Target,
} from './index-reader.js';
import { SearchLimits, withTimeout } from './search-limits.js';
import { runSearch } from './search-rounds.js';

interface Deps extends IndexReaderDeps, Pick<CursorDeps, 'messenger' | 'random'> {
  readonly router: Router;
  readonly scheduler: StepRunner;
  readonly memory: MemoryBudget;
  readonly alterFinisher: Pick<AlterFinisher, 'waitFor'>;
  /** Updated in place. */
  readonly options: { readonly searchDefaultDialect: number };
  /** Called after this node has changed the catalog. */
  readonly onCatalogChanged: () => void;
}

/** Sends a query that has been checked to the shards. */
type Query = (routed: Routed) => Promise<Reply | Restart>;

/** A query up to this size is parsed at once. A larger one waits for the scheduler. */
const MAX_UNSCHEDULED_QUERY_BYTES = 2 * 1024;

const UPGRADING = new RkvError(
  'NOT_READY',
  'search is paused until all nodes have been upgraded, and the indexes have been filled again; retry later',
);

const DROP_IN_OTHER_DATABASE = errorReply(
  'NOT_FOUND',
  'Unknown Index name: indexes exist only in database 0',
);

function usesCatalog(request: Request): boolean {
  if (request.kind === 'command') return request.spec.usesCatalog === true;
  return request.kind !== 'once' && request.members.some(usesCatalog);
}

/** Redis has a different text for each command, and clients compare them. */
const unknownIndex = (command: string, name: ByteKey): ErrorReply =>
  errorReply(
    'NOT_FOUND',
    command === 'ft.info' ? 'Unknown index name' : `${name.slice(0, 128)}: no such index`,
  );

/**
 * Returns the denial, or null. The command is checked again, because one of the user's selectors must
 * allow both it and the keys.
 */
function authorize(
  { authority }: Routed,
  { spec, args }: CommandRequest,
  { prefixes }: IndexDefinition,
  mode: 'read' | 'write' | 'delete',
): RkvError | null {
  if (authority === undefined) return null;
  const accesses: Access[] = [
    { kind: 'run', commands: aclCommands(spec, args), firstArg: args[0] },
  ];
  accesses.push(...indexAccesses(prefixes, mode === 'read' ? 'read' : 'write'));
  if (mode === 'delete') accesses.push(run(REDIS.del), ...indexAccesses(prefixes, 'write'));
  return authority.check(accesses);
}

/** Returns the index that a command may read, or else the command's error. */
function findReadable(
  routed: Routed,
  command: CommandRequest,
  name: ByteKey,
  entries: CatalogVersion['entries'],
): CatalogEntry | ErrorReply | RkvError {
  const entry = findEntry(entries, name);
  if (entry === undefined) return unknownIndex(command.name, name);
  return authorize(routed, command, entry.definition, 'read') ?? entry;
}

/**
 * Parses a query for the definition that must answer it. While FT.ALTER fills a new one, that is the
 * serving one, unless the query names an added field.
 */
function withDefinition<T>(
  { definition, serving }: CatalogEntry,
  parse: (index: IndexDefinition, schema: Schema) => T,
): T {
  try {
    if (serving !== null) return parse(serving, servingSchemaOf(serving, definition));
  } catch (thrown) {
    if (thrown !== NEEDS_ADDED_FIELD) throw thrown;
  }
  return parse(definition, schemaOf(definition));
}

const sumStats = (parts: readonly IndexStats[]): IndexStats =>
  parts.reduce((a, b) => ({
    documents: a.documents + b.documents,
    failures: a.failures + b.failures,
    postings: a.postings + b.postings,
    bytes: a.bytes + b.bytes,
    buckets: a.buckets + b.buckets,
    readyBuckets: a.readyBuckets + b.readyBuckets,
    pendingKeys: a.pendingKeys + b.pendingKeys,
  }));

export class SearchRouter implements Router {
  readonly #deps: Deps;
  readonly #reader: IndexReader;
  readonly #limits: SearchLimits;
  readonly #aggregations: Aggregations;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#reader = new IndexReader(deps);
    this.#limits = new SearchLimits(deps.routing.clock, deps.memory);
    this.#aggregations = new Aggregations({ ...deps, reader: this.#reader, limits: this.#limits });
  }

  execute(routed: Routed, done: (response: RoutedResponse) => void): void {
    if (!usesCatalog(routed.work)) this.#deps.router.execute(routed, done);
    else {
      this.#dispatch(routed).then(done, (thrown) =>
        done(thrown instanceof CommandError ? thrown.reply : toRkvError(thrown)),
      );
    }
  }

  async #dispatch(routed: Routed): Promise<RoutedResponse> {
    const { work } = routed;
    if (work.kind !== 'command') {
      // An importer has access to all keys, so its commands need no check that depends on a definition.
      if (isImportBatch(work)) return this.#forward(routed);
      const name = [...commandsOf(work)].find(usesCatalog)?.name;
      return errorReply('NOT_ALLOWED', `ERR '${name}' is not allowed in a transaction`);
    }
    switch (work.name) {
      case 'ft.search':
      case 'ft.aggregate':
      case 'ft.tagvals':
      case 'ft.info':
        return await this.#query(routed, work);
      case 'ft.cursor':
        return await this.#cursor(routed, work);
      case 'ft._list':
        return this.#list(routed, work);
      case 'ft.dropindex':
        return this.#drop(routed, work);
      default:
        return CATALOG_EDITS.has(work.name) ? this.#edit(routed, work) : this.#forward(routed);
    }
  }

  /**
   * Throws `CONFLICT` if the cluster version is too low for the request. The shard's leader cannot make this
   * check. If it runs 1.0.0, it does not know the commands. If it runs a later release, it may not have
   * heard yet that the cluster version has risen.
   */
  async #requireClusterVersion(routed: Routed): Promise<void> {
    const { catalog } = this.#deps;
    if (catalog.knownClusterVersion >= INDEX_EDITS_CLUSTER_VERSION) return;
    const [feature, needed] = [...commandsOf(routed.work)].some(needsIndexEdits)
      ? ['FT.ALTER, an alias or a FILTER', INDEX_EDITS_CLUSTER_VERSION]
      : ['an index', SEARCH_CLUSTER_VERSION];
    if (catalog.knownClusterVersion >= needed) return;
    const version = await catalog.fetchClusterVersion(routed);
    if (version >= needed) return;
    const message = needsClusterVersion(feature, needed, version);
    throw new CommandError(`ERR ${message}`, 'CONFLICT');
  }

  /**
   * Throws `NOT_READY` during the upgrade from a release with another format of indexes. Its nodes split
   * text differently, so their parts of an answer must not be merged with this build's.
   */
  async #requireBuiltIndexes(routed: Routed): Promise<void> {
    const { catalog } = this.#deps;
    if (catalog.knownClusterVersion >= BLOCK_INDEX_CLUSTER_VERSION) return;
    if ((await catalog.fetchClusterVersion(routed)) < BLOCK_INDEX_CLUSTER_VERSION) throw UPGRADING;
  }

  /** Sends a request whose commands have handlers to the catalog's shard. */
  async #forward(routed: Routed): Promise<RoutedResponse> {
    const { router, onCatalogChanged } = this.#deps;
    await this.#requireClusterVersion(routed);
    const response = await executeAsync(router, routed);
    if (response === OK) onCatalogChanged();
    return response;
  }

  /**
   * Runs FT.ALTER or a command on aliases. By the time that it arrives, a name may stand for another
   * index than the one that was authorized here. So it takes along the indexes that the user may change.
   */
  async #edit(routed: Routed, command: CommandRequest): Promise<RoutedResponse> {
    const { name, args, database } = command;
    const { entries } = await this.#deps.catalog.fetch(routed);
    const denialOf = (entry: CatalogEntry) => authorize(routed, command, entry.definition, 'write');
    for (let position = 0; position < CATALOG_EDITS.get(name)!.names; position++) {
      const entry = findEntry(entries, indexName(args, position));
      const denial = entry && denialOf(entry);
      if (denial?.code === 'NOT_ALLOWED') routed.onAudit?.(name, true, 0);
      if (denial) return denial;
    }
    const allowed = entries.filter((entry) => !denialOf(entry)).map(({ originId }) => originId);
    const guarded = [fromByteKey(allowed.join()), fromByteKey(name), ...args];
    const work = commandRequest({ name: EDIT_INDEX, database, args: guarded });
    const response = await this.#forward({ ...routed, work });
    if (response === OK && name === 'ft.alter')
      await this.#deps.alterFinisher.waitFor(indexName(args), routed.deadline);
    return response;
  }

  async #list(routed: Routed, command: CommandRequest): Promise<RoutedResponse> {
    const { entries } = await this.#deps.catalog.fetch(routed);
    const names: Reply[] = [];
    for (const { definition: index } of entries) {
      const denial = authorize(routed, command, index, 'read');
      if (denial === null) names.push(fromByteKey(index.name));
      else if (denial.code !== 'NOT_ALLOWED') return denial;
    }
    return setReply(names);
  }

  async #drop(routed: Routed, command: CommandRequest): Promise<RoutedResponse> {
    const { catalog, onCatalogChanged } = this.#deps;
    const { name, args } = command;
    const withDocuments = deletesDocuments(args);
    // A client that tidies up its own database must not delete the documents of database 0.
    if (command.database !== 0) return DROP_IN_OTHER_DATABASE;
    const isEnabled =
      catalog.isKnownToBeEnabled ||
      (await catalog.fetchClusterVersion(routed)) >= SEARCH_CLUSTER_VERSION;
    if (!isEnabled) return NO_INDEX_TO_DROP.reply;
    const entry = findEntry((await catalog.fetch(routed)).entries, indexName(args));
    const denial =
      entry && authorize(routed, command, entry.definition, withDocuments ? 'delete' : 'write');
    if (denial) {
      if (denial.code === 'NOT_ALLOWED') routed.onAudit?.(name, true, 0);
      return denial;
    }
    if (entry !== undefined && withDocuments) await this.#requireBuiltIndexes(routed);
    const deps = { ...this.#deps, reader: this.#reader };
    const response = await dropIndex(deps, routed, arg(args, 0), entry, withDocuments);
    if (response === OK) onCatalogChanged();
    return response;
  }

  /**
   * Runs a command that reads an index. The first try uses this node's cached catalog, which may be outdated:
   * another node may have just created the index, or replaced it with one that has other fields. So an
   * error such as "no such index" is returned only if it recurs with a freshly fetched catalog.
   */
  async #query(original: Routed, command: CommandRequest): Promise<RoutedResponse> {
    const { catalog, scheduler } = this.#deps;
    let routed = original;
    let version = catalog.latest;
    let isFresh = false;
    for (;;) {
      const prepare = () => this.#prepare(routed, command, version);
      const query =
        command.bytes > MAX_UNSCHEDULED_QUERY_BYTES ? await scheduler.runTimed(prepare) : prepare();
      const { revision } = version;
      if (typeof query === 'function') {
        await this.#requireBuiltIndexes(routed);
        const result = await query(routed);
        // A query that has waited may have seen keys that were written after a revocation.
        if (!isRestart(result)) return routed.authority?.recheck() ?? result;
        if (result === 'resharded' || isFresh) await this.#reader.pause(routed);
        if (result === 'resharded') continue;
      } else if (isFresh) return query;
      version = await catalog.fetch(routed);
      isFresh = true;
      // If the copy was right, a stale read has met a replica that lacks the latest change.
      if (version.revision === revision && routed.read.kind === 'stale')
        routed = { ...routed, read: LINEARIZABLE };
    }
  }

  /** A cursor may answer without asking a shard, so it cannot rely on one to refuse an outdated catalog. */
  async #cursor(routed: Routed, command: CommandRequest): Promise<RoutedResponse> {
    const call = parseCursorCommand(command.args);
    for (;;) {
      const { entries, revision } = await this.#deps.catalog.fetch(routed);
      const entry = findReadable(routed, command, indexName(command.args.slice(1)), entries);
      if ('code' in entry) return entry;
      const indexIds = [entry.definition.id, (entry.serving ?? entry.definition).id];
      const result = await this.#aggregations.cursor(call, indexIds, revision, routed);
      if (!isRestart(result)) return result;
      await this.#reader.pause(routed);
    }
  }

  /** Looks up the index, and authorizes and parses the command. Returns the query, or its error. */
  #prepare(
    routed: Routed,
    command: CommandRequest,
    { entries, revision: catalogRevision }: CatalogVersion,
  ): Query | RoutedResponse {
    const entry = findReadable(routed, command, indexName(command.args), entries);
    if ('code' in entry) return entry;
    if (command.name === 'ft.info')
      return (settings) => this.#info(settings, entry, catalogRevision);
    const args = command.args.slice(1);
    const dialect = this.#deps.options.searchDefaultDialect === 2 ? 2 : 1;
    try {
      return withDefinition(entry, (index, schema): Query => {
        const target = { index, catalogRevision };
        if (command.name === 'ft.aggregate')
          return this.#aggregations.aggregate(target, schema, args, dialect);
        if (command.name === 'ft.tagvals')
          return this.#aggregations.tagValues(target, schema, arg(args, 0));
        const search = parseSearch(schema, args, dialect);
        return (settings) => this.#search(settings, target, search, withDialect(args, dialect));
      });
    } catch (thrown) {
      if (thrown instanceof CommandError) return thrown.reply;
      throw thrown;
    }
  }

  async #search(
    routed: Routed,
    { index, catalogRevision }: Target,
    search: Search,
    args: readonly Uint8Array[],
  ): ReturnType<Query> {
    const { routing, scheduler } = this.#deps;
    const { user } = routed;
    const settings = withTimeout(routed, search.timeoutMs, routing.clock.monotonic());
    const permit = await this.#limits.acquire(index, search.knn?.k ?? search.limit, settings);
    try {
      const deps = { reader: this.#reader, routing, scheduler };
      const request = { index, catalogRevision, user, args };
      return await runSearch(deps, request, search, settings, permit.hold);
    } finally {
      permit.release();
    }
  }

  async #info(
    routed: Routed,
    { definition: index, serving }: CatalogEntry,
    catalogRevision: number,
  ): ReturnType<Query> {
    const { user } = routed;
    const parts = await this.#reader.readAll(
      (buckets) => ({ kind: 'index-info', index, catalogRevision, user, buckets }),
      routed,
    );
    if (isRestart(parts)) return parts;
    const lastFailure = parts.find((part) => part.lastFailure !== null)?.lastFailure ?? null;
    const stats = sumStats(parts);
    // A client that waits for `indexing` to be 0 expects that its next query has the added fields.
    const readyBuckets = Math.min(stats.readyBuckets, stats.buckets - (serving === null ? 0 : 1));
    return infoReply(index, { ...stats, readyBuckets }, lastFailure);
  }
}
