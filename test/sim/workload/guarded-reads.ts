/**
 * Redis clients that watch a version key and read counters that they do not watch. A writer increments
 * counters, and then stores the acknowledged values in a version key. See `ReadsAfterWatch` for what the
 * readers must observe.
 *
 * Half of the reads that ask for a lease get a broken one: the replica answers from its applied state,
 * whether or not it still leads. No wrong clock can do worse. Other workloads keep their real leases,
 * because their reads must be linearizable.
 */

import { isRequest } from '../../../src/kv/operation.js';
import { namedKeys } from '../../../src/kv/request.js';
import type { Replica } from '../../../src/raftstore/replica/replica.js';
import type { PendingRead } from '../../../src/raftstore/replica/types.js';
import type { RespServerOptions } from '../../../src/redis/types.js';
import { encodeCommand } from '../../redis/support/encode-command.js';
import type { RespValue } from '../../redis/support/resp-value.js';
import type { Cluster } from '../cluster.js';
import type { Counters, ReadsAfterWatch } from '../invariants/reads-after-watch.js';
import { openRedisPort, type RedisPort } from '../node/redis-port.js';
import { seedKind } from '../plan.js';
import type { Rng } from '../world/rng.js';
import { toText } from './operation.js';
import type { Command } from './pipelines.js';

const PREFIX = 'guarded';
/** One in each quarter of the slots. */
const TAGS = ['{b}', '{c}', '{d}', '{a}'];
const counterKey = (tag: string): string => `${PREFIX}${tag}counter`;
const versionKey = (tag: string): string => `${PREFIX}${tag}version`;

const MAX_START_INTERVAL_MS = 500;
/** Between the packets of a reader. The longest outlasts an election. */
const PAUSES_MS = [0, 0, 5, 50, 400, 2_000];
const POLL_MS = 200;

/** Yields packets, and receives their replies. It is abandoned after an error reply or a crash. */
type Session = Generator<readonly Command[], void, readonly RespValue[]>;

export const hasGuardedReads = (seed: number): boolean =>
  seed % 3 === 0 && !['latency', 'damage'].includes(seedKind(seed));

const textOf = (reply: RespValue | undefined): string | null =>
  reply?.kind === 'bulk' ? toText(reply.bytes) : null;
const itemsOf = (reply: RespValue | undefined): readonly RespValue[] =>
  reply?.kind === 'array' ? reply.items : [];

export class GuardedReadWorkload {
  readonly #cluster: Cluster;
  readonly #invariant: ReadsAfterWatch;
  readonly #rng: Rng;
  readonly #ports = new WeakMap<RespServerOptions, RedisPort>();
  readonly #tamperedReplicas = new WeakSet<Replica>();
  readonly #acknowledged: Record<string, number> = {};
  #isStopped = false;

  constructor(cluster: Cluster, invariant: ReadsAfterWatch, rng: Rng) {
    this.#cluster = cluster;
    this.#invariant = invariant;
    this.#rng = rng;
  }

  start(): void {
    const { timeline, plan } = this.#cluster;
    timeline.after(this.#rng.below(MAX_START_INTERVAL_MS), null, 'guarded reads', () => {
      if (this.#isStopped) return;
      this.start();
      const { idle } = plan;
      if (idle !== null && idle.periodMs - (timeline.now % idle.periodMs) <= idle.forMs) return;
      this.#run(this.#reader(), PAUSES_MS);
      this.#run(this.#writer(), [0]);
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  *#writer(): Session {
    const tags = new Set([this.#rng.pick(TAGS), this.#rng.pick(TAGS)]);
    yield* this.#increment([...tags].map(counterKey));
    yield [['SET', versionKey(this.#rng.pick(TAGS)), JSON.stringify(this.#acknowledged)]];
  }

  /** Returns the new values, which are none if a watched key has changed. */
  *#increment(keys: readonly string[]): Generator<Command[], Counters, readonly RespValue[]> {
    const replies = yield [['MULTI'], ...keys.map((key) => ['INCR', key]), ['EXEC']];
    const values = itemsOf(replies.at(-1)).map((item, i) => this.#onIncrement(keys[i]!, item));
    return Object.assign({}, ...values);
  }

  #onIncrement(key: string, reply: RespValue | undefined): Counters {
    const value = reply?.kind === 'integer' ? Number(reply.value) : 0;
    this.#acknowledged[key] = Math.max(this.#acknowledged[key] ?? 0, value);
    return { [key]: value };
  }

  *#reader(): Session {
    const rng = this.#rng;
    const { coverage } = this.#cluster;
    const [tag, otherTag] = [rng.pick(TAGS), rng.pick(TAGS)];
    const [version, other] = [versionKey(tag), versionKey(otherTag)];
    const watches = rng.pick([
      [[version]],
      [[version]],
      [[other], [version]],
      [[version], [other]],
      [[version, other]],
    ]);
    let minimums: Counters = {};
    for (const keys of watches) {
      minimums = { ...this.#acknowledged };
      yield [['WATCH', ...keys]];
    }
    if (rng.below(4) === 0) {
      const key = counterKey(tag);
      const [reply] = yield [['INCR', key]];
      minimums = { ...minimums, ...this.#onIncrement(key, reply) };
    }
    const keys = [tag, rng.pick([tag, otherTag])].map(counterKey);
    const endsEarly = rng.below(5) === 0;
    const newest = { ...this.#acknowledged };
    const [first] = yield [['GET', keys[0]!]];
    const [second] = yield [['MGET', ...keys], ...(endsEarly ? [['UNWATCH']] : [])];
    const reads = [[first], itemsOf(second)].map((replies) =>
      Object.fromEntries(replies.map((reply, i) => [keys[i]!, Number(textOf(reply))])),
    );
    for (const values of reads)
      this.#invariant.onRead(values, minimums, 'before the WATCH or after its own write');
    if (Number(textOf(first)) < (newest[keys[0]!] ?? 0))
      coverage.hit('pinned read: missed a write after the WATCH');
    if (endsEarly) return;
    const [stored] = yield [['GET', version]];
    const hasCommitted = Object.keys(yield* this.#increment([counterKey(otherTag)])).length > 0;
    coverage.hitKind('guarded reads', hasCommitted ? 'committed' : 'aborted');
    if (!hasCommitted) return;
    for (const values of reads)
      this.#invariant.onRead(values, JSON.parse(textOf(stored) ?? '{}'), `according to ${version}`);
  }

  /** Runs a session on a new connection to a random node. */
  #run(session: Session, pausesMs: readonly number[]): void {
    const node = this.#rng.pick(this.#cluster.entryNodes);
    const { process, resp } = node.running ?? {};
    if (!node.serving || !process || !resp) return;
    const port = this.#ports.get(resp) ?? openRedisPort(resp);
    this.#ports.set(resp, port);
    const replies: RespValue[] = [];
    let packetLength = 0;
    const sendNext = (): void => {
      const isAbandoned = this.#isStopped || replies.some(({ kind }) => kind === 'error');
      const packet = isAbandoned ? undefined : session.next(replies.splice(0)).value;
      if (!packet) {
        connection.onClose();
        return;
      }
      packetLength = packet.length;
      this.#breakLeases();
      connection.onData(Buffer.concat(packet.map(encodeCommand)));
    };
    // A leader is deposed without knowing it only briefly, so that ends the pause.
    const pause = (ms: number): void =>
      void process.schedule(Math.min(ms, POLL_MS), 'request', () => {
        const replicas = [...(node.running?.raftStore?.replicas.values() ?? [])];
        if (ms <= POLL_MS || replicas.some((each) => this.#isDeposedLeader(each))) sendNext();
        else pause(ms - POLL_MS);
      });
    const connection = port((reply) => {
      if (replies.push(reply) === packetLength) pause(this.#rng.pick(pausesMs));
    });
    process.receive('request', sendNext);
  }

  get #replicas(): Replica[] {
    return this.#cluster.nodes.flatMap(({ running }) => [
      ...(running?.raftStore?.replicas.values() ?? []),
    ]);
  }

  /** Covers the replicas that have been opened since the last call. */
  #breakLeases(): void {
    for (const replica of this.#replicas) {
      if (this.#tamperedReplicas.has(replica)) continue;
      this.#tamperedReplicas.add(replica);
      const read = replica.read.bind(replica);
      replica.read = (pending) => {
        if (!asksForLease(pending) || replica.unavailable) return read(pending);
        const isBroken = this.#rng.below(2) === 0;
        this.#cluster.coverage.hitKind('pinned read', isBroken ? 'broken lease' : 'real lease');
        if (!isBroken) return read(pending);
        if (this.#isDeposedLeader(replica))
          this.#cluster.coverage.hit('pinned read: on a deposed leader');
        replica.requests.reads.requeue(pending, false);
      };
    }
  }

  #isDeposedLeader(replica: Replica): boolean {
    const isSuccessor = (other: Replica): boolean =>
      other.group === replica.group && other.isLeader && other.view().term > replica.view().term;
    return replica.isLeader && this.#replicas.some(isSuccessor);
  }
}

/** Whether this is a lease read of this workload. */
const asksForLease = ({ mode, work }: PendingRead): boolean =>
  mode.kind === 'lease' &&
  isRequest(work) &&
  [...namedKeys(work)].some(({ key }) => toText(key).startsWith(PREFIX));
