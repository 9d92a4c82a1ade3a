/**
 * Where groups shall live, as if every node's catalogue said so; where nothing is said here, the
 * catalogue itself speaks. A node that has ended for good is replaced by one that has no replica.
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
  /** The last wish of each shard; it stands until the shard has heard it. */
  readonly #cuts = new Map<GroupId, DesiredSplit>();
  /** Shards that splits have made, or will. */
  children = 0;

  constructor(nodes: () => readonly Home[]) {
    this.#nodes = nodes;
  }

  set(group: GroupId, places: readonly Placement[]): void {
    this.#places.set(group, places);
  }

  /** The child's name is never wished for again; `attempt`: merges from there on come later. */
  cut(group: GroupId, at: number, child: ShardId, attempt = Number.MAX_SAFE_INTEGER): void {
    this.#cuts.set(group, { at, child, attempt });
    this.children++;
  }

  /** Its members change by order: the catalogue would take back learners that nobody wishes. */
  order(group: GroupId): void {
    this.#ordered.add(group);
  }

  /** From now on the catalogue alone says where these live. */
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

  /** From now on this host hears them, too. */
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

  /** A group that does not live where it shall; null: all do. */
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
      if (!fulfilled) return `group ${group} does not live on ${wanted.map(({ node }) => node)}`;
    }
    return null;
  }
}
