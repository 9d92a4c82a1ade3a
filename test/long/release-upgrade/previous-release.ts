import { buildCommit } from '../../../scripts/lib/build-commit.js';

/** 1.0.0, the release that this one can share a cluster with. */
export const PREVIOUS_RELEASE = {
  commit: '71e5defb81d6f590dc29930ad2303a8ff7d404ee',
  clusterVersion: 13,
};

/** Returns the root of its built tree. The first call needs the git history and the npm registry. */
export const buildPreviousRelease = (): Promise<string> => buildCommit(PREVIOUS_RELEASE.commit);
