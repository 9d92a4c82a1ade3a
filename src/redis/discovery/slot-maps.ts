/**
 * Decides which buckets SCAN, KEYS and DBSIZE cover on the cluster port. A client sends them to each
 * master of its slot map, which may be outdated and may have come from any node. So every node
 * remembers the maps that it has advertised, and covers its share: its buckets in any node's maps.
 *
 * @see docs/internals/connections.md#keyspace-commands-on-the-cluster-port
 */
import { LRUCache } from 'lru-cache';
import type { Messenger, RemoteCall } from '../../cluster/peers/messenger.js';
import type { Clock } from '../../common/clock.js';
import type { BucketRange } from '../../shard/descriptor.js';
import { nodeId } from '../../shard/ids.js';
import { BUCKETS, SLOTS_PER_BUCKET } from '../../shard/slot.js';
import { clusterReplicas, mergeAdjacent, slotRanges, type Topology } from './topology.js';

/** How long clients may keep using an outdated map. */
export const MAP_RETENTION_MS = 10 * 60_000;
/** Running scans extend the retention by at most this, so that periodic scans do not do so forever. */
const MAX_SCAN_MS = 24 * 60 * 60_000;
const MAX_MAPS = 64;
const REPORT_TIMEOUT_MS = 1000;
/** With several shards, a missing report can make a count wrong, so a slow peer gets more time. */
const SHARDED_COUNT_TIMEOUT_MS = 3000;
const SCAN_NOTICE_INTERVAL_MS = 1000;

/** The roles that CLUSTER SLOTS assigns, as node IDs. */
interface SlotMap {
  /** The master of each bucket. */
  readonly masters: readonly number[];
  readonly replicas: readonly number[];
}

/** A bucket with no advertised node goes to a neighbor's master, so that some node lists its keys. */
export function currentSlotMap(node: Topology): SlotMap {
  // The address affects only the endpoints' hosts.
  const ranges = slotRanges(node, { localAddress: 'localhost:1' });
  const masters = new Array<number>(BUCKETS).fill(node.nodeId);
  for (const [i, { shard, endpoints: members }] of ranges.entries())
    masters.fill(members[0]!.node, i === 0 ? 0 : shard.firstSlot / SLOTS_PER_BUCKET);
  const replicas = clusterReplicas(ranges).map((replica) => replica.node);
  return { masters, replicas };
}

/** Whether a node of a Redis Cluster with this map would hold the bucket's keys. */
export const isInShare = ({ masters, replicas }: SlotMap, node: number, bucket: number): boolean =>
  masters[bucket] === node || replicas.includes(node);

/** Times are in monotonic milliseconds. */
interface KnownMap {
  readonly map: SlotMap;
  /** Infinity while the map is current. */
  outdatedAt: number;
}

interface Report {
  /** The maps that clients may still use. */
  readonly maps: readonly SlotMap[];
  readonly isComplete: boolean;
  /** The map that was advertised last, which is null if it has been forgotten. */
  readonly latest: { readonly map: SlotMap | null; readonly ageMs: number } | null;
}

const UNREACHABLE: Report = { maps: [], isComplete: false, latest: { map: null, ageMs: 0 } };

export const ALL_BUCKETS: readonly BucketRange[] = [{ first: 0, last: BUCKETS - 1 }];

function bucketsWhere(isIncluded: (bucket: number) => boolean): readonly BucketRange[] {
  const buckets = Array.from({ length: BUCKETS }, (_, bucket) => bucket).filter(isIncluded);
  if (buckets.length === BUCKETS) return ALL_BUCKETS;
  const ranges = buckets.map((bucket) => ({ first: bucket, last: bucket }));
  return mergeAdjacent(ranges, () => true);
}

export class SlotMaps {
  readonly #node: Topology;
  readonly #clock: Clock;
  readonly #requestReport: RemoteCall<boolean, Report>;
  readonly #known = new LRUCache<string, KnownMap>({
    max: MAX_MAPS,
    dispose: ({ outdatedAt }, _, reason) => {
      if (reason === 'evict') this.#forgottenAt = Math.max(this.#forgottenAt, outdatedAt);
    },
  });
  #latest: { readonly map: SlotMap | null; readonly at: number } | null = null;
  /** Maps that were current until this time may be missing from `#known`. */
  #forgottenAt = -Infinity;
  /** The first and last SCAN, on any node, of a series with no pause as long as the retention. */
  readonly #scans = { firstAt: -Infinity, lastAt: -Infinity };
  #scanNoticeAt = -Infinity;
  #nodeIds: readonly number[] = [];

  constructor(node: Topology, messenger: Messenger, clock: Clock, isRestart: boolean) {
    this.#node = node;
    this.#clock = clock;
    this.#requestReport = messenger.define('slotMaps', 'binary', (isScan: boolean) =>
      this.#report(isScan),
    );
    if (isRestart) this.#onMapsLost();
    this.onTopologyChange();
  }

  /** Call whenever a client is told the master of any slot. */
  onAdvertised(): void {
    this.#latest = { map: this.#rememberCurrent(), at: this.#clock.monotonic() };
  }

  /** Call when leaders, shards or nodes change. */
  onTopologyChange(): void {
    const ids = this.#node.nodes().map(({ id }) => id);
    // A removed node can no longer report what it advertised.
    if (this.#nodeIds.some((id) => !ids.includes(id))) this.#onMapsLost();
    this.#nodeIds = ids;
    if (this.#known.size > 0) this.#markCurrent(currentSlotMap(this.#node));
  }

  /** Returns this node's share of every map that may be in use, or all buckets if any is unknown. */
  async bucketsToList(command: 'scan' | 'keys'): Promise<readonly BucketRange[]> {
    const current = this.#rememberCurrent();
    if (this.#shareOf([current]) === ALL_BUCKETS) {
      if (command === 'scan') this.#sendScanNotice();
      return ALL_BUCKETS;
    }
    const { maps, isComplete, latest } = await this.#collect(command === 'scan');
    return isComplete ? this.#shareOf([...maps, latest ?? current]) : ALL_BUCKETS;
  }

  /** Counts are added up and must not overlap, so they follow the map that was advertised last. */
  async bucketsToCount(): Promise<readonly BucketRange[]> {
    const timeoutMs = this.#node.shards().length > 1 ? SHARDED_COUNT_TIMEOUT_MS : REPORT_TIMEOUT_MS;
    const { maps, latest } = await this.#collect(false, timeoutMs);
    const map = latest ?? currentSlotMap(this.#node);
    const self = this.#node.nodeId;
    const asMaster = maps.filter(({ masters }) => masters.includes(self));
    if (map.masters.includes(self) || asMaster.length === 0) return this.#shareOf([map]);
    // The client has an older map, and will not ask the masters that are missing from it.
    return bucketsWhere((bucket) =>
      asMaster.some(
        ({ masters }) => masters[bucket] === self && !masters.includes(map.masters[bucket]!),
      ),
    );
  }

  #shareOf(maps: readonly SlotMap[]): readonly BucketRange[] {
    return bucketsWhere((bucket) => maps.some((map) => isInShare(map, this.#node.nodeId, bucket)));
  }

  #onMapsLost(): void {
    this.#forgottenAt = this.#clock.monotonic();
    this.#latest = { map: null, at: this.#forgottenAt };
  }

  #rememberCurrent(): SlotMap {
    const map = currentSlotMap(this.#node);
    this.#known.set(this.#markCurrent(map), { map, outdatedAt: Infinity });
    return map;
  }

  /** Returns the map's key in `#known`. An outdated map becomes current again if its leaders return. */
  #markCurrent(map: SlotMap): string {
    const current = JSON.stringify(map);
    const now = this.#clock.monotonic();
    for (const [key, known] of this.#known.entries())
      known.outdatedAt = key === current ? Infinity : Math.min(known.outdatedAt, now);
    return current;
  }

  /** Tells all nodes that a scan is running, so that they retain their maps. */
  #sendScanNotice(): void {
    const now = this.#clock.monotonic();
    if (now - this.#scanNoticeAt < SCAN_NOTICE_INTERVAL_MS) return;
    this.#scanNoticeAt = now;
    void this.#collect(true);
  }

  async #collect(isScan: boolean, timeoutMs = REPORT_TIMEOUT_MS) {
    const reports = await Promise.all(
      this.#node.nodes().map(async ({ id, alive }) => {
        const report = alive && (await this.#requestReport(nodeId(id), isScan, timeoutMs));
        return report || UNREACHABLE;
      }),
    );
    const [newest] = reports.flatMap((it) => it.latest ?? []).sort((a, b) => a.ageMs - b.ageMs);
    return {
      maps: reports.flatMap(({ maps }) => maps),
      isComplete: reports.every(({ isComplete }) => isComplete),
      latest: newest?.map,
    };
  }

  #report(isScan: boolean): Report {
    const now = this.#clock.monotonic();
    const scans = this.#scans;
    if (isScan) {
      if (now - scans.lastAt > MAP_RETENTION_MS) scans.firstAt = now;
      scans.lastAt = now;
    }
    const since = (isScan ? Math.max(scans.firstAt, now - MAX_SCAN_MS) : now) - MAP_RETENTION_MS;
    return {
      maps: [...this.#known.values()].filter((it) => it.outdatedAt >= since).map(({ map }) => map),
      isComplete: this.#forgottenAt < since,
      latest: this.#latest && { map: this.#latest.map, ageMs: now - this.#latest.at },
    };
  }
}
