export interface Check {
  readonly name: string;
  /** A shell command, which runs in the repository. */
  readonly command: string;
}

const DEPLOYMENT = 'test/long/deployment';

/** Everything that must pass on the commit of a release. */
export const CHECKS: readonly Check[] = [
  { name: 'ci', command: '.ci/run' },
  { name: 'tarball', command: 'npm run check:tarball' },
  { name: 'nightly', command: 'npm run test:nightly' },
  { name: 'mutants', command: 'npm run mutants' },
  { name: 'seeds-ordinary', command: 'npm run sim -- --seeds 1000' },
  { name: 'seeds-transactions', command: 'npm run sim -- --seeds 2000 --focus transactions' },
  { name: 'seeds-swarm', command: 'npm run sim -- --seeds 2000 --focus swarm' },
  { name: 'seeds-latency', command: 'npm run sim -- --seeds 300 --focus latency' },
  { name: 'faults', command: 'npm run faults' },
  { name: 'kubernetes', command: `npm run test:long -- ${DEPLOYMENT}/kubernetes` },
  { name: 'compose', command: `npm run test:long -- ${DEPLOYMENT}/compose` },
  { name: 'systemd', command: `npm run test:long -- ${DEPLOYMENT}/ssh ${DEPLOYMENT}/upgrade` },
  {
    name: 'long',
    command: `npm run test:long -- --exclude '${DEPLOYMENT}/{kubernetes,compose,ssh,upgrade}*'`,
  },
  { name: 'benchmarks', command: 'npm run bench -- --all --except soak,cold --rounds 1' },
  { name: 'soak', command: 'npm run bench -- --only soak --rounds 1' },
];
