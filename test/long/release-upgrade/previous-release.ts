import { buildCommit } from '../../../scripts/lib/build-commit.js';

/** 1.0.0, the release that this one can share a cluster with. */
export const PREVIOUS_RELEASE = {
  commit: '71e5defb81d6f590dc29930ad2303a8ff7d404ee',
  clusterVersion: 13,
};

/** Returns the root of its built tree. The first call needs the git history and the npm registry. */
export const buildPreviousRelease = (): Promise<string> => buildCommit(PREVIOUS_RELEASE.commit);

/** Like `buildPreviousRelease`, for the last commit whose newest cluster version is 14. */
export const buildVersion14 = (): Promise<string> =>
  buildCommit('21acf89ef59d08bf6ce0645ba7f39fdac7ebd949');
