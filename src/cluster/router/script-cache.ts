/**
 * A node's script cache, in front of the router. It rewrites EVALSHA to EVAL and attaches its library
 * to FCALL, so that the code is found whichever shard or leader runs it.
 *
 * The cache holds the scripts that this node's clients have sent, and copies of those in the durable
 * store (kv/scripting/script-store.ts). A digest always denotes the same source, so only SCRIPT FLUSH
 * makes an entry stale. It clears the cache of every node that it reaches.
 *
 * Each user has a separate cache. When together they are too large, the largest one shrinks, so a user
 * that floods the node with scripts evicts only its own.
 */

import { LRUCache } from 'lru-cache';
import { RkvError } from '../../api/errors.js';
import { MAX_REQUEST_BYTES } from '../../api/limits.js';
import { bulk, isArrayReply, isErrorReply, OK, type Reply } from '../../api/reply.js';
import { type Command, LINEARIZABLE } from '../../api/request.js';
import type { EpochMs, MonoMs } from '../../common/time.js';
import { arg } from '../../kv/commands/args.js';
import { changesLibraries, isFunctionCall } from '../../kv/commands/functions.js';
import {
  FETCH_SCRIPTS,
  type FetchedScripts,
  scriptKeyIndexes,
} from '../../kv/commands/scripting.js';
import {
  type BatchMember,
  batchRequest,
  type CommandRequest,
  commandRequest,
  commandsOf,
  type GroupMember,
  groupRequest,
  type Request,
} from '../../kv/request.js';
import { functionId } from '../../kv/scripting/function-store.js';
import { MAX_STORED_BYTES, MAX_STORED_SCRIPTS } from '../../kv/scripting/script-store.js';
import { MAX_SCRIPT_BYTES, parseSha, sha1Hex } from '../../kv/scripting/source.js';
import { MemoryBudget } from '../../memory/budget.js';
import { type CacheName, type DefineInvalidation, LEASE_MS } from './cache-invalidation.js';
import { FunctionCache, type Functions } from './function-cache.js';
import { asReadIfPossible } from './read-only-scripts.js';
import type { Routing } from './routing-table.js';
import type { Routed, RoutedResponse, Router } from './types.js';

interface CachedScript {
  readonly body: Uint8Array;
  cachedAt: EpochMs;
  checkedAt: MonoMs;
}

type UserCache = LRUCache<string, CachedScript>;
type Done = (response: RoutedResponse) => void;
/** How often a script in use is checked against a SCRIPT FLUSH that did not reach this node. */
const CHECK_INTERVAL_MS = LEASE_MS;
/** If the store does not reply within this time, the cached script is used anyway. */
const CHECK_TIMEOUT_MS = 250;
/** Larger than a request, so that the scripts of one lookup do not evict each other. */
const MAX_USER_BYTES = 3 * MAX_STORED_BYTES;
const MAX_TOTAL_BYTES = 4 * MAX_USER_BYTES;
const ENTRY_BYTES = Math.ceil(MAX_STORED_BYTES / MAX_STORED_SCRIPTS);

const isScripting = (member: Request): member is CommandRequest =>
  member.kind === 'command' && member.spec.group === 'scripting';
const usesScripts = (request: Request): boolean =>
  'members' in request ? request.members.some(usesScripts) : isScripting(request);
const takesSha = ({ name }: Command): boolean => name === 'evalsha' || name === 'evalsha_ro';
const hasCacheableSource = ({ name, args }: Command): boolean =>
  (name === 'eval' || name === 'eval_ro' || name === 'script|load') &&
  arg(args, 0).length <= MAX_SCRIPT_BYTES;

function libraryBytes(request: Request): number {
  let bytes = 0;
  for (const library of new Set(Array.from(commandsOf(request), (each) => each.library)))
    bytes += library?.source.length ?? 0;
  return bytes;
}

/** Deployment tools act on the replies of FUNCTION LIST and the like, so these do not rely on a lease. */
const readsCodeByLease = ({ read }: Routed, commands: readonly CommandRequest[]): boolean =>
  read.kind === 'lease' && commands.some(({ name }) => /^(function|script)\|/.test(name));

export class ScriptCache implements Router {
  readonly #router: Router;
  readonly #routing: Pick<Routing, 'clock' | 'clusterNow'>;
  readonly #caches = new Map<string, UserCache>();
  readonly #maxBytes: number;
  readonly #functions: FunctionCache;
  readonly #invalidateEverywhere: ReturnType<DefineInvalidation>;

  constructor(
    router: Router,
    routing: Pick<Routing, 'clock' | 'clusterNow'>,
    defineInvalidation: DefineInvalidation,
    memory = new MemoryBudget(),
  ) {
    this.#maxBytes = Math.max(MAX_USER_BYTES, memory.scaled(MAX_TOTAL_BYTES));
    memory.meter('scriptCache', () => this.#bytes);
    this.#functions = new FunctionCache(router, routing.clock);
    // After `clear`, a lookup in flight fills a detached cache, and so cannot restore a flushed script.
    this.#invalidateEverywhere = defineInvalidation((cache) =>
      cache === 'scripts' ? this.#caches.clear() : this.#functions.invalidate(),
    );
    this.#router = router;
    this.#routing = routing;
  }

  execute(routed: Routed, done: Done): void {
    if (!usesScripts(routed.work)) {
      this.#router.execute(routed, done);
      return;
    }
    const commands = [...commandsOf(routed.work)].filter(isScripting);
    const isChange = commands.some(({ spec }) => changesLibraries(spec));
    // A call that may follow a change in the same request must read the store instead.
    if (isChange || !commands.some(({ name }) => isFunctionCall(name)))
      this.#send(routed, commands, null, done);
    else {
      this.#functions.get(routed.deadline, (functions) =>
        functions instanceof RkvError
          ? done(functions)
          : this.#send(routed, commands, functions, done),
      );
    }
  }

  #send(
    routed: Routed,
    commands: readonly CommandRequest[],
    functions: Functions | null,
    done: Done,
  ): void {
    const { work, user = '', scriptPermissions: permissions = null } = routed;
    const scripts = this.#cacheOf(user);
    this.#refresh(scripts, commands, routed.deadline, done, () => {
      const scriptIdentity =
        user === '' && permissions === null ? undefined : { user, permissions };
      const rewrite = (request: GroupMember): GroupMember => {
        const expanded =
          request.kind === 'batch'
            ? batchRequest(this.#expand(scripts, functions, request.members), request)
            : (this.#expand(scripts, functions, [request])[0] as BatchMember);
        if (expanded.scriptIdentity === scriptIdentity) return expanded;
        // On Node 20, a spread that adds a field gives every copy its own hidden class.
        const identified = Object.assign({}, expanded, { scriptIdentity });
        // A client's retry must find the reply of a try that ran before the user lost its write access.
        return routed.requestId === null ? asReadIfPossible(identified) : identified;
      };
      const rewritten =
        work.kind === 'group' ? groupRequest(work.members.map(rewrite)) : rewrite(work);
      // The permissions are forwarded with each member.
      const copies = work.kind === 'group' ? work.members.length : 1;
      let bytes = rewritten.bytes + copies * (permissions?.length ?? 0);
      // Libraries are rarely forwarded, so they count only if the request could then be too large.
      const withLibraries = bytes + (functions === null ? 0 : libraryBytes(rewritten));
      if (withLibraries > MAX_REQUEST_BYTES) bytes = withLibraries;
      if (work.kind === 'group' && bytes > MAX_REQUEST_BYTES) {
        // The members are then sent singly, which is cheaper than running them as a long command.
        done(new RkvError('LIMIT', `the group and its scripts exceed ${MAX_REQUEST_BYTES} bytes`));
        return;
      }
      // A write sees the latest data whatever the client's read mode is, also if it has become a read.
      const read = work.isWrite || readsCodeByLease(routed, commands) ? LINEARIZABLE : routed.read;
      this.#router.execute({ ...routed, read, work: { ...rewritten, bytes } }, (response) => {
        if (response instanceof RkvError) return done(response);
        const stale: CacheName[] = [];
        const reply = this.#onReply(scripts, work, response, stale);
        if (stale.length === 0) return done(reply);
        void Promise.all([...new Set(stale)].map(this.#invalidateEverywhere)).then(() =>
          done(reply),
        );
      });
    });
  }

  #cacheOf(user: string): UserCache {
    const scripts =
      this.#caches.get(user) ??
      new LRUCache<string, CachedScript>({
        maxSize: MAX_USER_BYTES,
        sizeCalculation: ({ body }) => body.length + ENTRY_BYTES,
      });
    this.#caches.set(user, scripts);
    return scripts;
  }

  /** Returns the digests that are not cached or are due for a check. */
  #digestsToFetch(scripts: UserCache, commands: readonly Command[], now: MonoMs): string[] {
    const shas = commands.flatMap((command) => {
      if (command.name === 'script|exists')
        return command.args.map(parseSha).filter((sha) => scripts.has(sha));
      if (!takesSha(command)) return [];
      const sha = parseSha(arg(command.args, 0));
      const cached = scripts.get(sha);
      if (cached === undefined) return [sha];
      if (now - cached.checkedAt < CHECK_INTERVAL_MS) return [];
      // Concurrent requests do not wait for this check.
      cached.checkedAt = now;
      return [sha];
    });
    return shas.length > 1 ? [...new Set(shas)] : shas;
  }

  #refresh(
    scripts: UserCache,
    commands: readonly Command[],
    deadline: MonoMs,
    onFailure: Done,
    onReady: () => void,
  ): void {
    const now = this.#routing.clock.monotonic();
    const shas = this.#digestsToFetch(scripts, commands, now);
    if (shas.length === 0) {
      onReady();
      return;
    }
    const isOnlyCheck = shas.every((sha) => scripts.has(sha));
    const lookup = {
      work: commandRequest({ name: FETCH_SCRIPTS, database: 0, args: shas.map(bulk) }),
      requestId: null,
      read: LINEARIZABLE,
      deadline: isOnlyCheck
        ? ((now + Math.min(CHECK_TIMEOUT_MS, (deadline - now) / 2)) as MonoMs)
        : deadline,
    };
    const requestedAt = this.#routing.clusterNow();
    this.#router.execute(lookup, (response) => {
      const hasFailed = response instanceof RkvError || isErrorReply(response);
      if (!hasFailed) this.#onFetched(scripts, shas, response as FetchedScripts, requestedAt);
      if (hasFailed && !isOnlyCheck) onFailure(response);
      else onReady();
    });
  }

  #onFetched(
    scripts: UserCache,
    shas: readonly string[],
    [flushedAt, bodies]: FetchedScripts,
    requestedAt: EpochMs,
  ): void {
    for (const [i, sha] of shas.entries()) {
      const body = bodies[i];
      if (body) this.#add(scripts, sha, body, requestedAt);
      else if ((scripts.peek(sha)?.cachedAt ?? Infinity) < flushedAt) scripts.delete(sha);
    }
  }

  /** Caches the sources among the commands, and inserts the source at the first use of each digest. */
  #expand(
    scripts: UserCache,
    functions: Functions | null,
    members: readonly BatchMember[],
  ): BatchMember[] {
    const included = new Set<string>();
    return members.map((command) => {
      if (!isScripting(command)) return command;
      const { name, database, args } = command;
      if (functions !== null && isFunctionCall(name))
        return { ...command, ...(functions.get(functionId(arg(args, 0))) ?? { library: null }) };
      // Cached before it runs: clients switch to EVALSHA even if their first EVAL times out.
      if (hasCacheableSource(command))
        this.#add(scripts, sha1Hex(arg(args, 0)), arg(args, 0), this.#routing.clusterNow());
      if (!takesSha(command) || scriptKeyIndexes(args) === null) return command;
      const sha = parseSha(arg(args, 0));
      const cached = scripts.get(sha);
      if (cached === undefined || included.has(sha)) return command;
      included.add(sha);
      return commandRequest({
        name: name === 'evalsha' ? 'eval' : 'eval_ro',
        database,
        args: args.with(0, cached.body),
      });
    });
  }

  /** @param stale - Receives the caches that every node must invalidate before the client gets the reply. */
  #onReply(scripts: UserCache, command: Request, reply: Reply, stale: CacheName[]): Reply {
    if ('members' in command && isArrayReply(reply))
      return reply.map((own, i) =>
        this.#onReply(scripts, command.members[i] as Request, own, stale),
      );
    if (!isScripting(command)) return reply;
    const { name, args } = command;
    if (name === 'script|exists' && isArrayReply(reply))
      return reply.map((isStored, i) => isStored || Number(scripts.has(parseSha(arg(args, i)))));
    if (name === 'script|flush' && reply === OK) stale.push('scripts');
    // An error, too, can tell the client that an earlier try has made the change.
    if (changesLibraries(command.spec)) stale.push('functions');
    if (hasCacheableSource(command) && isErrorReply(reply) && reply.code === 'BAD_SCRIPT')
      scripts.delete(sha1Hex(arg(args, 0)));
    return reply;
  }

  #add(scripts: UserCache, sha: string, source: Uint8Array, cachedAt: EpochMs): void {
    const cached = scripts.peek(sha);
    // An unpooled copy does not pin a socket buffer.
    const body = cached?.body ?? Buffer.from(new Uint8Array(source).buffer);
    scripts.set(sha, { body, cachedAt, checkedAt: this.#routing.clock.monotonic() });
    if (cached === undefined) this.#trim();
  }

  get #bytes(): number {
    return [...this.#caches.values()].reduce((sum, cache) => sum + cache.calculatedSize, 0);
  }

  #trim(): void {
    const caches = [...this.#caches.values()];
    while (this.#bytes > this.#maxBytes)
      caches.reduce((a, b) => (b.calculatedSize > a.calculatedSize ? b : a)).pop();
  }
}
