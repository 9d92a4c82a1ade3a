/**
 * Routes a validated request to the local or remote replicas of its shards. A request whose keys
 * span shards goes to the transaction coordinator. A keyspace-wide command runs on each shard
 * independently, and the replies are merged. The exception is a flush, which is a transaction.
 *
 * A request's messages and keyspace events travel in its result, so the router publishes them only
 * after the commit, and never for a discarded attempt. The request completes once they are delivered.
 */

import { KEY_SET_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import { MAX_REQUEST_BYTES } from '../../api/limits.js';
import { hasPackedReply, unpackResult } from '../../api/packed-reply.js';
import {
  type ChannelMessage,
  type GroupResult,
  isArrayReply,
  isErrorReply,
  isGroupResult,
  isResult,
  type Reply,
  type Result,
  replyBytes,
  type SingleResult,
  toRecorded,
} from '../../api/reply.js';
import { toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { mapKey } from '../../common/map-key.js';
import { Semaphore } from '../../common/semaphore.js';
import {
  forEachInSteps,
  ITEMS_PER_STEP,
  runSliced,
  runToEnd,
  type StepRunner,
  type Steps,
} from '../../common/steps.js';
import { Phase } from '../../common/trace.js';
import { CommandError } from '../../kv/handler/errors.js';
import {
  type CommandRequest,
  groupRequest,
  isFlushCommand,
  isPublishRequest,
  membersOf,
  namedKeys,
  type Request,
  type SingleRequest,
} from '../../kv/request.js';
import type { Replied } from '../../kv/routing.js';
import { parseMessage } from '../../kv/spec/publish-args.js';
import type { KeyspacePlan } from '../../kv/spec/spec.js';
import { contains, hasAllBuckets } from '../../shard/descriptor.js';
import { BUCKETS, keyBucket } from '../../shard/slot.js';
import type { PubSub } from '../pubsub/pubsub.js';
import type { AttemptDeps } from '../txn/attempt.js';
import { Coordinator } from '../txn/coordinator.js';
import { ALL_BUCKETS } from '../txn/key-query.js';
import { KnownRevisions } from '../txn/known-revisions.js';
import { EVENT_LOOP_LIMITS } from '../txn/limits.js';
import { Resolver } from '../txn/resolver.js';
import { deadlineAfter } from './deadline.js';
import { FlushRouter } from './flush-router.js';
import { countWithoutLocks } from './key-count.js';
import { OperationClient } from './operation-client.js';
import { hasOmittedReply, recoverReads } from './recover-reads.js';
import { RoutingContext } from './routing-context.js';
import { SCAN_CONCURRENCY, scatterGather } from './scatter-gather.js';
import type { ScriptLog } from './script-log.js';
import { type Handover, ShardRequest } from './shard-request.js';
import { SpanSampler } from './span-sampler.js';
import type { Routed, RoutedResponse, Router } from './types.js';

type Done = (response: RoutedResponse) => void;
type OnResult = (result: Result | RkvError) => void;

interface Deps extends Omit<AttemptDeps, 'operations' | 'resolver' | 'revisions'> {
  readonly pubsub: AttemptDeps['pubsub'] & Pick<PubSub, 'isCutOffFromSubscribers'>;
  readonly scriptLog: ScriptLog;
}

/** The size of an empty bulk string. */
const MIN_PACKED_ITEM_BYTES = 6;
const NO_BUCKETS: readonly number[] = [];
const ISOLATED = new RkvError('NO_LEADER', 'this node cannot reach a majority of the cluster');

export class ShardRouter implements Router {
  readonly operations: OperationClient;
  readonly resolver: Resolver;
  readonly spans: SpanSampler;
  readonly #context: RoutingContext;
  readonly #coordinator: Coordinator;
  readonly #pubsub: Deps['pubsub'];
  readonly #scriptLog: ScriptLog;
  readonly #flushes: FlushRouter;
  readonly #scheduler: StepRunner;
  readonly #scans: Semaphore;

  constructor(deps: Deps) {
    const { routing, pubsub, scheduler } = deps;
    this.#context = new RoutingContext(routing);
    this.spans = new SpanSampler((bucket) => routing.route(bucket)?.group);
    this.#pubsub = pubsub;
    this.#scriptLog = deps.scriptLog;
    this.#scheduler = scheduler;
    this.#scans = new Semaphore(() => routing.clock.monotonic(), SCAN_CONCURRENCY);
    this.operations = new OperationClient(this.#context, scheduler);
    this.resolver = new Resolver(routing, this.operations);
    const { operations, resolver } = this;
    this.#coordinator = new Coordinator({
      ...deps,
      operations,
      resolver,
      revisions: new KnownRevisions(),
    });
    this.#flushes = new FlushRouter(this.#context, this.#coordinator, deps.flushMarks);
  }

  execute(original: Routed, done: Done): void {
    const routed = original.onKeyReport === undefined ? original : withKeyReports(original);
    const { work } = routed;
    const finish: OnResult = (result) => this.#finish(routed, result, done);
    if (this.#isPublishingWhileIsolated(work)) done(ISOLATED);
    else if (isPublishRequest(work)) void this.#publishNow(routed, work).then(done);
    else if (work.kind === 'command' && work.spec.plan !== undefined)
      this.#executeKeyspaceWide(routed, work, done);
    else if (work.kind === 'group' && work.members.some(isPublishRequest)) {
      const members = work.members.filter((member) => !isPublishRequest(member));
      if (members.length === 0) finish({ memberResults: [] });
      else this.#run({ ...routed, work: groupRequest(members) }, finish);
    } else this.#run(routed, finish);
  }

  /** Runs a request in its shards, without publishing its messages. */
  #run(routed: Routed, onComplete: OnResult): void {
    const { work: request } = routed;
    const done: OnResult = (result) => {
      if (result instanceof RkvError || !hasOmittedReply(result)) onComplete(result);
      else void recoverReads(routed, result, this.#repeatRead).then(onComplete);
    };
    if (request.kind !== 'group' && isTooLargeToForward(request)) {
      const { requestId, deadline, requester } = routed;
      if (request.isWrite) requester?.written?.add(ALL_BUCKETS);
      const parent = { requestId, deadline, mayBeApplied: false, end: () => undefined };
      void this.#coordinator
        .execute(routed, { kind: 'handover', reason: 'over-budget', ...parent })
        .then(done);
    } else if (request.argumentCount > ITEMS_PER_STEP) {
      // Sending gets a step of its own, because it may encode every argument.
      void this.#scheduler
        .runSteps(bucketsOf(request))
        .then((buckets) =>
          this.#scheduler.runTimed(() => this.#send(routed, request.primaryBucket, buckets, done)),
        );
    } else {
      const hasOneKey = request.kind === 'command' && request.keyIndexes.length <= 1;
      const buckets = hasOneKey ? NO_BUCKETS : runToEnd(bucketsOf(request));
      this.#send(routed, request.primaryBucket, buckets, done);
    }
  }

  /** Repeats a read for `recoverReads`, which needs the checksum of an ordinary reply. */
  readonly #repeatRead = (routed: Routed): Promise<Result | RkvError> => {
    const now = this.#context.routing.clock.monotonic();
    const deadline = deadlineAfter(routed, { reason: 'repeated-read', now });
    return new Promise((done) => this.#run({ ...routed, deadline, openSink: undefined }, done));
  };

  #send(routed: Routed, bucket: number, otherBuckets: readonly number[], done: OnResult): void {
    this.spans.record(routed.work, otherBuckets);
    new ShardRequest(this.#context, routed, bucket, otherBuckets, null, (response) => {
      if (response instanceof RkvError) done(response);
      else if (response.kind !== 'handover') {
        const result = response as Replied;
        if (routed.openSink !== undefined || !hasPackedReply(result)) done(result);
        else this.#unpack(result, done);
      } else if (startsWithLongRead(routed.work, response)) {
        response.end();
        this.#sendFirstMember({ ...routed, deadline: response.deadline }, done);
      } else {
        routed.requester?.written?.addCoordinated(routed.work, otherBuckets);
        void this.#coordinator.execute(routed, response).then(done);
      }
    }).run();
  }

  /** A group runs in one piece. Alone, its read may be sliced or streamed. The others count as not run. */
  #sendFirstMember(routed: Routed, done: OnResult): void {
    this.#run({ ...routed, work: membersOf(routed.work)[0] as SingleRequest }, (result) =>
      done(
        result instanceof RkvError
          ? result
          : { memberResults: [toRecorded(result as SingleResult)] },
      ),
    );
  }

  #unpack(result: Result, done: OnResult): void {
    const maxItems = replyBytes(toRecorded(result), 0) / MIN_PACKED_ITEM_BYTES;
    const unpacked = runSliced(this.#scheduler, maxItems, unpackResult(result));
    if (unpacked instanceof Promise) void unpacked.then(done);
    else done(unpacked);
  }

  #finish(routed: Routed, result: Result | RkvError, done: Done): void {
    if (result instanceof RkvError) done(result);
    else if (isGroupResult(result)) this.#finishGroup(routed, result, done);
    else if (result.messages === undefined && result.keyReport === undefined) done(result.reply);
    else void this.#publishCommitted(routed, routed.work, 0, result).then(done);
  }

  /** Publishes in member order, up to the first that has not run. `memberResults` omits PUBLISH. */
  #finishGroup(routed: Routed, { memberResults }: GroupResult, done: Done): void {
    const replies: (Reply | Promise<Reply>)[] = [];
    let next = 0;
    for (const member of membersOf(routed.work)) {
      if (isPublishRequest(member)) {
        replies.push(this.#publishNow(routed, member));
        continue;
      }
      const own = memberResults[next++];
      if (own === undefined) break;
      replies.push(
        isResult(own) ? this.#publishCommitted(routed, member, replies.length, own) : own,
      );
    }
    if (replies.some((reply) => reply instanceof Promise)) void Promise.all(replies).then(done);
    else done(replies as Reply[]);
  }

  #executeKeyspaceWide(routed: Routed, command: CommandRequest, done: Done): void {
    let plan: KeyspacePlan;
    try {
      plan = command.spec.plan?.(command.args) as KeyspacePlan;
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      done(error.reply);
      return;
    }
    if (isFlushCommand(command)) {
      this.#flushes.execute({ ...routed, work: command }, done);
      return;
    }
    if (plan.kind === 'bucket') {
      const single = { ...routed, work: { ...command, buckets: undefined } };
      this.#send(single, plan.bucket, [], (result) => this.#finish(routed, result, done));
      return;
    }
    const { buckets: requested = ALL_BUCKETS } = command;
    const buckets =
      plan.buckets && contains(requested, plan.buckets.first) ? plan.buckets : requested;
    const { isScan, merge } = plan;
    const work = { ...command, buckets };
    const { routing } = this.#context;
    const hasKeySets = routing.clusterVersion() >= KEY_SET_CLUSTER_VERSION;
    // A node of an earlier release would not know the command. Without reports, a reader sees no change.
    if (command.name === 'rkv.keyset' && !hasKeySets) {
      done([]);
      return;
    }
    const spansShards = hasAllBuckets(buckets) && routing.firstBuckets().length > 1;
    if (command.name === 'dbsize' && hasKeySets && spansShards && routed.read.kind !== 'stale') {
      void this.#countKeys({ ...routed, work }, done);
      return;
    }
    scatterGather(this.#context, { ...routed, work }, isScan ? this.#scans : null, (all) =>
      done(
        all instanceof RkvError
          ? all
          : merge((all as Replied<SingleResult>[]).map(({ reply }) => reply)),
      ),
    );
  }

  #isPublishingWhileIsolated(work: Routed['work']): boolean {
    const isPublishing =
      work.kind === 'group' ? work.members.every(isPublishRequest) : isPublishRequest(work);
    return isPublishing && this.#pubsub.isCutOffFromSubscribers();
  }

  /** DBSIZE. If commands that create or delete several keys keep interfering, it runs as a transaction. */
  async #countKeys(routed: Routed<CommandRequest>, done: Done): Promise<void> {
    const count = await countWithoutLocks(this, routed);
    if (count !== null) done(count);
    else this.#send(routed, 0, [], (result) => this.#finish(routed, result, done));
  }

  async #publishNow({ trace }: Routed, { name, args }: CommandRequest): Promise<Reply> {
    trace?.enter(Phase.publish);
    try {
      return await this.#pubsub.publish(parseMessage(name, args));
    } catch (error) {
      if (error instanceof CommandError) return error.reply;
      throw error;
    }
  }

  /** Passes on the key report and messages, and returns the reply. For a batch, fills in the result of each PUBLISH. */
  async #publishCommitted(
    { onAudit, onKeyReport, user, trace }: Routed,
    request: Request,
    indexInGroup: number,
    { reply, messages = [], keyReport }: SingleResult,
  ): Promise<Reply> {
    if (keyReport !== undefined) onKeyReport?.(keyReport, indexInGroup);
    trace?.enter(Phase.publish);
    const counts = await Promise.all(
      messages.map((message) => {
        if (message.length === 3) return this.#pubsub.publish(message);
        const [, , payload, detail] = message;
        if (typeof detail === 'boolean') onAudit?.(toByteKey(payload), detail, indexInGroup);
        else this.#scriptLog(detail, payload, user);
        return 0;
      }),
    );
    if (request.kind !== 'batch' || !isArrayReply(reply)) return reply;
    const countByChannel = new Map(messages.map((message, i) => [channelId(message), counts[i]]));
    return request.members.map((member, i) =>
      isPublishRequest(member) && !isErrorReply(reply[i])
        ? (countByChannel.get(channelId(parseMessage(member.name, member.args))) ?? 0)
        : (reply[i] as Reply),
    );
  }
}

/** Asks for a key report, except from a read command whose arguments name all of its keys. */
const withKeyReport = (request: SingleRequest): SingleRequest =>
  request.kind !== 'command' || request.isWrite || request.spec.hasUndeclaredKeys
    ? { ...request, reportsKeys: true }
    : request;

const withKeyReports = ({ work, ...routed }: Routed): Routed => ({
  ...routed,
  work:
    work.kind === 'group'
      ? { ...work, members: work.members.map(withKeyReport) }
      : withKeyReport(work),
});

const startsWithLongRead = (work: Request, { reason, mayBeApplied }: Handover): boolean =>
  reason === 'over-budget' && !mayBeApplied && work.kind === 'group' && !work.members[0]?.isWrite;

const isTooLargeToForward = ({ argumentCount, bytes }: Request): boolean =>
  argumentCount > EVENT_LOOP_LIMITS.keys || bytes > MAX_REQUEST_BYTES;

const channelId = ([kind, channel]: ChannelMessage): string =>
  mapKey(`${kind}:${toByteKey(channel)}`);

function* bucketsOf(request: Request): Steps<number[]> {
  const buckets = new Set<number>();
  yield* forEachInSteps(
    namedKeys(request),
    ({ key }) => buckets.add(keyBucket(key)).size < BUCKETS,
  );
  return [...buckets];
}
