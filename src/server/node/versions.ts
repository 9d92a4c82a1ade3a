/** Versions of what the nodes of a cluster say to each other. */

/**
 * What every cluster begins with, so that builds of different age can found one together. It is
 * raised as soon as all nodes have told what they speak.
 */
export const FIRST_VERSION = 1;
const CLUSTER_VERSION = 2;
/** What this build speaks. */
export const SPOKEN = { min: FIRST_VERSION, max: CLUSTER_VERSION };
