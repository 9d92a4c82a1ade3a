/**
 * `npm run bench`: measures a fresh cluster of three and writes docs/benchmarks.md. `--only
 * loads|failover|footprint` measures one part and writes nothing; `--quick` is for trying it out.
 */
import { connect } from '../dist/src/client/connect.js';
import { bucketOf } from '../dist/src/common/shard/slot.js';
import { measureFailover } from './bench/failover.mjs';
import {
  footprintTable,
  measureCommand,
  measureIdle,
  measureMemory,
  measureStart,
} from './bench/footprint.mjs';
import { measureLoads } from './bench/loads.mjs';
import { measuredHere, writeSection } from './bench/page.mjs';
import { optionsOf, partsOf } from './options.mjs';
import { Cluster } from './proof/cluster.mjs';

const flags = optionsOf('npm run bench -- [--only loads|failover|footprint] [--quick]', {
  only: { type: 'string' },
  quick: { type: 'boolean', default: false },
});
const say = (line) => process.stdout.write(`${line}\n`);
const scale = flags.quick ? { seconds: 2, times: 3 } : { seconds: 10, times: 20 };

async function footprint(cluster) {
  const rows = [
    await measureCommand(cluster, { ...scale, say }),
    await measureIdle(cluster, { ...scale, say }),
    await measureStart({ times: Math.min(scale.times, 5), say }),
  ];
  if (!flags.quick) rows.push(await measureMemory(cluster, { say }));
  return footprintTable(rows);
}

async function failover(cluster) {
  const client = await connect({ endpoints: await cluster.endpoints() });
  try {
    return await measureFailover(cluster, client, bucketOf, { ...scale, say });
  } finally {
    await client.close();
  }
}

const PARTS = {
  loads: (cluster) => measureLoads(cluster, { ...scale, say }),
  failover,
  footprint,
};

/** Each part gets a cluster of its own, so that none measures what another left behind. */
async function measure(part) {
  const cluster = new Cluster(`bench-${part}`);
  try {
    await cluster.up(3);
    return await PARTS[part](cluster);
  } finally {
    await cluster.down().catch(() => undefined);
    cluster.remove();
  }
}

const sections = [`${measuredHere()}.`];
for (const part of partsOf(flags.only, Object.keys(PARTS))) sections.push(await measure(part));
const text = sections.join('\n\n');
if (flags.only === undefined && !flags.quick) writeSection('bench', text);
else say(text);
