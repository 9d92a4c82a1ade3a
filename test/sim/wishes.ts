/**
 * Overrides the desired placement and splits on every node, bypassing the metadata group. Groups
 * without an override follow the cluster metadata. A permanently dead node is replaced by one
 * without a replica.
 */
import type { GroupId, NodeId, ShardId } from '../../src/common/ids.js';
import type {
  DesiredSplit,
  DesiredState as HostWishes,
} from '../../src/raftstore/desired-state.js';
import type { Placement } from '../../src/raftstore/membership-planner.js';
import type { RaftStore } from '../../src/raftstore/raft-store.js';

interface Home {
  readonly id: NodeId;
  readonly retired: string | null;
}

export class Wishes {
  readonly #nodes: () => readonly Home[];
  readonly #places = new Map<GroupId, readonly Placement[]>();
  readonly #released = new Set<GroupId>();
  readonly #ordered = new Set<GroupId>();
  /** The last split requested for each shard. */
  readonly #cuts = new Map<GroupId, DesiredSplit>();
  /** Number of splits requested so far. */
  children = 0;

  constructor(nodes: () => readonly Home[]) {
    this.#nodes = nodes;
  }

  set(group: GroupId, places: readonly Placement[]): void {
    this.#places.set(group, places);
  }

  /**
   * Requests a split. `child` must be an unused ID; merge attempts from `attempt` on come after
   * this split.
   */
  cut(group: GroupId, at: number, child: ShardId, attempt = Number.MAX_SAFE_INTEGER): void {
    this.#cuts.set(group, { at, child, attempt });
    this.children++;
  }

  /** Disables placement for a group, which would otherwise undo manual membership changes. */
  order(group: GroupId): void {
    this.#ordered.add(group);
  }

  /** Returns control of these groups to the cluster metadata. */
  release(...groups: readonly GroupId[]): void {
    for (const group of groups) {
      this.#ordered.delete(group);
      this.#places.delete(group);
      this.#released.add(group);
    }
  }

  isReleased(group: GroupId): boolean {
    return this.#released.has(group);
  }

  cutOf(group: GroupId): DesiredSplit | null {
    return this.#cuts.get(group) ?? null;
  }

  of(group: GroupId): readonly Placement[] | null {
    const places = this.#places.get(group);
    if (places === undefined) return null;
    const nodes = this.#nodes();
    const isLost = (place: Placement): boolean =>
      nodes.some(({ id, retired }) => id === place.node && retired !== null);
    const spare = nodes.filter(
      ({ id, retired }) => retired === null && !places.some(({ node }) => node === id),
    );
    return places.map((place) => {
      const instead = isLost(place) ? spare.shift() : undefined;
      return instead === undefined ? place : { ...place, node: instead.id };
    });
  }

  /** Makes a `RaftStore` use the overrides. */
  tell(host: RaftStore): void {
    const setWishes = host.setDesiredState.bind(host);
    const own = (wishes: HostWishes): HostWishes => ({
      ...wishes,
      split: (group) => this.cutOf(group) ?? wishes.split(group),
      members: (group) =>
        this.of(group) ?? (this.#ordered.has(group) ? null : wishes.members(group)),
    });
    Object.assign(host, { setWishes: (wishes: HostWishes) => setWishes(own(wishes)) });
  }

  /** Describes a group that has not reached its desired placement, or returns null. */
  missing(hosts: readonly (RaftStore | null)[]): string | null {
    for (const group of this.#places.keys()) {
      const replicas = hosts.flatMap((host) => host?.replicas.get(group) ?? []);
      const leader = replicas.find(({ isLeader }) => isLeader);
      const members = leader?.descriptor.members ?? [];
      const wanted = this.of(group) ?? [];
      const fulfilled =
        members.length === wanted.length &&
        members.every(
          ({ node, role, outgoing }) =>
            outgoing === null && wanted.some((place) => place.node === node && place.role === role),
        );
      if (!fulfilled)
        return `group ${group} is not placed on nodes ${wanted.map(({ node }) => node)}`;
    }
    return null;
  }
}
