/** Cluster versions, which gate changes to the peer protocol and to replicated behavior. */

/**
 * New clusters start at this version, so that different builds can bootstrap together. The version
 * is raised once all nodes support a higher one.
 */
export const FIRST_VERSION = 2;
const CLUSTER_VERSION = 2;
/** The range of cluster versions that this build supports. */
export const SPOKEN = { min: FIRST_VERSION, max: CLUSTER_VERSION };
