/**
 * Redis clients that time simple requests for `NormalLatency`. They send on a schedule, each request
 * on a new connection, so that a stall delays no later probe. Nodes share no keys.
 */
import { encodeCommand } from '../../redis/support/encode-command.js';
import { type Plain, plain } from '../../redis/support/resp-client.js';
import type { Cluster } from '../cluster.js';
import type { Probe } from '../invariants/normal-latency.js';
import { openRedisPort, type RedisPort } from '../node/redis-port.js';
import type { SimNode } from '../node/sim-node.js';
import type { Rng } from '../world/rng.js';
import type { Command } from './pipelines.js';

const CHANNEL = 'probes';
/** The time between two probes of a node. */
const INTERVAL_MS = [50, 200] as const;
/** A node is not ready while it knows no leader, which is the case for two round trips of a transfer. */
const LEADER_TRANSFER_MS = 10;
/** One hash tag in each quarter of the slots. */
const TAGS = ['b', 'c', 'd', 'a'];

/** Each kind of probe, with its expected reply. */
const PROBES: Record<string, (key: string) => readonly [Command, Plain]> = {
  GET: (key) => [['GET', `${key}:missing`], null],
  // An expiry needs a trusted cluster clock.
  SET: (key) => [['SET', key, 'value', 'EX', 3600], '+OK'],
  MSET: (key) => [['MSET', ...TAGS.flatMap((tag) => [`{${tag}}${key}`, 'value'])], '+OK'],
  PUBLISH: () => [['PUBLISH', CHANNEL, 'message'], 1],
};

export class ProbeWorkload {
  readonly probes: Probe[] = [];
  readonly #cluster: Cluster;
  readonly #rng: Rng;

  constructor(cluster: Cluster, rng: Rng) {
    this.#cluster = cluster;
    this.#rng = rng;
  }

  /** Opens the only subscriber, which receives the probes' messages and keyspace notifications. */
  subscribe(node: SimNode): void {
    const { process, resp } = node.running!;
    const connection = openRedisPort(resp!)((reply) => {
      const [type] = plain(reply) as Plain[];
      this.#cluster.coverage.hitKind('subscriber', String(type));
    });
    process.schedule(0, 'request', () => {
      connection.onData(encodeCommand(['SUBSCRIBE', CHANNEL]));
      connection.onData(encodeCommand(['PSUBSCRIBE', '__keyspace@0__:probe:*']));
    });
  }

  /** Probes a node until the simulated time `endAt`, except while it is paused or down. */
  start(node: SimNode, endAt: number): void {
    const { timeline } = this.#cluster;
    const port = openRedisPort(node.running!.resp!);
    const kinds = Object.keys(PROBES);
    const schedule = (count: number): void => {
      timeline.after(this.#rng.between(...INTERVAL_MS), null, 'probe', () => {
        if (timeline.now >= endAt) return;
        if (node.up && !node.paused) this.#send(node, port, kinds[count % kinds.length]!);
        schedule(count + 1);
      });
    };
    schedule(0);
  }

  #send(node: SimNode, port: RedisPort, kind: string): void {
    const { timeline } = this.#cluster;
    const { process, grpc } = node.running!;
    const sentAt = timeline.now;
    const probe: Probe = { node: node.id, kind, sentAt, latencyMs: Infinity, error: 'no reply' };
    this.probes.push(probe);
    if (!grpc!.isReady()) {
      process.schedule(LEADER_TRANSFER_MS, 'probe', () => {
        if (!grpc!.isReady()) this.probes.push({ ...probe, error: 'the node is not ready' });
      });
    }
    const [command, expected] = PROBES[kind]!(`probe:${node.id}:${this.#rng.below(8)}`);
    const connection = port((reply) => {
      probe.latencyMs = timeline.now - sentAt;
      probe.error = plain(reply) === expected ? null : `replied ${plain(reply)}`;
      process.defer(() => connection.onClose());
    });
    connection.onData(encodeCommand(command));
  }
}
