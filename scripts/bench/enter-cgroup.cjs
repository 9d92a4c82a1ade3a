// Preloaded by memory-limits.ts. Moves a node into its cgroup before it reads its memory limit.
const { writeFileSync } = require('node:fs');

const id = process.argv.find((arg) => arg.startsWith('--node-id='))?.split('=')[1];
if (id !== undefined) {
  const paths = JSON.parse(process.env.BENCH_NODE_CGROUPS);
  writeFileSync(`${paths[id - 1]}/cgroup.procs`, String(process.pid));
}
