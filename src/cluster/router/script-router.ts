/**
 * Prepares requests with scripts for the router behind it, so that any shard or leader can run them.
 * It rewrites EVALSHA to EVAL, attaches its library to FCALL, adds the caller's permissions, and
 * routes a script that cannot write as a read. After a flush or a library change, it invalidates the
 * caches of all nodes before the client gets its reply.
 */

import { MAX_REQUEST_BYTES } from '../../api/limits.js';
import { isArrayReply, isErrorReply, OK, type Reply } from '../../api/reply.js';
import { type Command, LINEARIZABLE } from '../../api/request.js';
import { RkvError } from '../../common/errors.js';
import { changesLibraries, isFunctionCall } from '../../kv/commands/functions.js';
import { scriptKeyIndexes } from '../../kv/commands/scripting.js';
import {
  type BatchMember,
  batchRequest,
  type CommandRequest,
  commandRequest,
  commandsOf,
  groupRequest,
  type Request,
  type SingleRequest,
} from '../../kv/request.js';
import { functionId } from '../../kv/scripting/function-store.js';
import { MAX_SCRIPT_BYTES, parseSha, sha1Hex } from '../../kv/scripting/source.js';
import { arg } from '../../kv/spec/args.js';
import { MemoryBudget } from '../../memory/budget.js';
import type { CacheName, DefineInvalidation } from './cache-invalidation.js';
import { FunctionCache, type Functions } from './function-cache.js';
import { asReadIfPossible } from './read-only-scripts.js';
import type { Routing } from './routing-table.js';
import { ScriptCache, takesSha, type UserCache } from './script-cache.js';
import type { Routed, RoutedResponse, Router } from './types.js';

type Done = (response: RoutedResponse) => void;

const isScripting = (member: Request): member is CommandRequest =>
  member.kind === 'command' && member.spec.group === 'scripting';
const usesScripts = (request: Request): boolean =>
  'members' in request ? request.members.some(usesScripts) : isScripting(request);
const hasCacheableSource = ({ name, args }: Command): boolean =>
  (name === 'eval' || name === 'eval_ro' || name === 'script|load') &&
  arg(args, 0).length <= MAX_SCRIPT_BYTES;

function libraryBytes(request: Request): number {
  let bytes = 0;
  for (const library of new Set(Array.from(commandsOf(request), (each) => each.library)))
    bytes += library?.source.length ?? 0;
  return bytes;
}

/** Deployment tools act on the replies of FUNCTION LIST and the like, so these do not rely on a leader lease. */
const readsCodeByLease = ({ read }: Routed, commands: readonly CommandRequest[]): boolean =>
  read.kind === 'lease' && commands.some(({ name }) => /^(function|script)\|/.test(name));

export class ScriptRouter implements Router {
  readonly #router: Router;
  readonly #routing: Pick<Routing, 'clock' | 'clusterNow'>;
  readonly #scripts: ScriptCache;
  readonly #functions: FunctionCache;
  readonly #invalidateEverywhere: ReturnType<DefineInvalidation>;

  constructor(
    router: Router,
    routing: Pick<Routing, 'clock' | 'clusterNow' | 'usesLeases'>,
    defineInvalidation: DefineInvalidation,
    memory = new MemoryBudget(),
  ) {
    this.#scripts = new ScriptCache(router, routing, memory);
    this.#functions = new FunctionCache(router, routing);
    this.#invalidateEverywhere = defineInvalidation((cache) =>
      cache === 'scripts' ? this.#scripts.clear() : this.#functions.invalidate(),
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
    const scripts = this.#scripts.forUser(user);
    this.#scripts.refresh(scripts, commands, routed.deadline, done, () => {
      const scriptIdentity =
        user === '' && permissions === null ? undefined : { user, permissions };
      const rewrite = (request: SingleRequest): SingleRequest => {
        const expanded =
          request.kind === 'batch'
            ? batchRequest(this.#expand(scripts, functions, request.members), request)
            : (this.#expand(scripts, functions, [request])[0] as BatchMember);
        if (expanded.scriptIdentity === scriptIdentity) return expanded;
        const identified = { ...expanded, scriptIdentity };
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
      // A write that has become a read must see the latest data, whatever the client's read mode is.
      const hasBecomeRead = work.isWrite && !rewritten.isWrite;
      const read = hasBecomeRead || readsCodeByLease(routed, commands) ? LINEARIZABLE : routed.read;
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
      if (hasCacheableSource(command)) {
        const source = arg(args, 0);
        const copy = this.#scripts.add(
          scripts,
          sha1Hex(source),
          source,
          this.#routing.clusterNow(),
        );
        // The copy saves `sourceId` a second hash per call. It differs only after a SHA-1 collision.
        return Buffer.compare(copy, source) === 0
          ? { ...command, args: args.with(0, copy) }
          : command;
      }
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
}
