/**
 * Which nodes fail together, according to their `zone` and `host` labels. Like TiKV's location labels,
 * these form a hierarchy, so host names only need to be unique within a zone.
 */

type Labels = Readonly<Record<string, string>>;

/** A shard has at most seven voters, so their shared hosts never outweigh one shared zone. */
const HOST_WEIGHT = 1 / 8;

const sharesZone = (a: Labels, b: Labels): boolean => a.zone !== undefined && a.zone === b.zone;

export const sharesHost = (a: Labels, b: Labels): boolean =>
  a.host !== undefined && a.host === b.host && a.zone === b.zone;

/**
 * Ranks a node as the place for a replica: first by the other replicas in its zone, then by those on its host.
 *
 * @returns 0 if it shares neither with any of them. Lower is better.
 */
export const domainOverlap = (node: Labels, others: readonly Labels[]): number =>
  others.filter((other) => sharesZone(node, other)).length +
  others.filter((other) => sharesHost(node, other)).length * HOST_WEIGHT;
