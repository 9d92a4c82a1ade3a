/**
 * `scripts/kill-loop --minutes 3`: 64 callers write while nodes are killed from outside; afterwards
 * every acknowledged write must be there, through the cluster and in each node's own replica.
 * With `--reshard` shards are split, merged, moved and led elsewhere all the while, and no slot may
 * be without an owner for more than ten seconds while enough nodes run; `--fill 400` gives them so
 * many megabytes to carry. Exits 0 when all is well, 8 on any loss and when not all comes back, 5
 * when too little happened to say so.
 */

import { connect } from '../dist/src/client/connect.js';
import { Resharder } from '../dist/src/tools/chaos/resharder.js';
import { fill } from './bench/callers.mjs';
import { UNTHROTTLED } from './bench/move.mjs';
import { optionsOf } from './options.mjs';
import { Cluster } from './proof/cluster.mjs';
import { Killer } from './proof/killer.mjs';
import { Owners } from './proof/owners.mjs';
import { compareDigests, readBack, scannedTwice, touchAll } from './proof/read-back.mjs';
import { Writers } from './proof/writers.mjs';

const CALLERS = 64;
const WRITE_TIMEOUT_MS = 10_000;
/** What a run of three minutes must have seen; a longer one in proportion. */
const PER_THREE_MINUTES = { kills: 60, leaderKills: 20, allKills: 5, acknowledged: 200_000 };
const PAUSE_AFTER_KILL_MS = 1_000;
const LONGEST_WITHOUT_OWNER_MS = 10_000;
const FILL_VALUE_BYTES = 4096;

const USAGE = 'kill-loop [--minutes N] [--nodes N, at least 3] [--reshard] [--fill MEGABYTES]';
const flags = optionsOf(USAGE, {
  minutes: { type: 'string', default: '3' },
  nodes: { type: 'string' },
  reshard: { type: 'boolean', default: false },
  fill: { type: 'string', default: '0' },
});
const minutes = Number(flags.minutes);
// A shard can only move where a node has no replica of it.
const nodes = Number(flags.nodes ?? (flags.reshard ? 4 : 3));
const fillKeys = Math.ceil((Number(flags.fill) * 1e6) / FILL_VALUE_BYTES);
if (!(minutes > 0) || !(nodes >= 3) || !(fillKeys >= 0)) {
  process.stderr.write(`usage: ${USAGE}\n`);
  process.exit(2);
}

const say = (line) => process.stdout.write(`${line}\n`);
const quota = (name) => Math.ceil((PER_THREE_MINUTES[name] * Math.min(minutes, 60)) / 3);

/** What is still to be done before the run may end. */
function missing(killer, writers) {
  const seen = { ...killer, acknowledged: writers.acknowledged };
  return Object.keys(PER_THREE_MINUTES).filter((name) => seen[name] < quota(name));
}

/** Kills until time and quotas are reached; gives up at three times the time. */
async function storm(killer, writers) {
  const begin = performance.now();
  const passed = () => performance.now() - begin;
  const ms = minutes * 60_000;
  let nextLine = 10_000;
  while (passed() < ms || (missing(killer, writers).length > 0 && passed() < 3 * ms)) {
    await killer.round();
    if (passed() < nextLine) continue;
    nextLine = passed() + 10_000;
    say(`${Math.round(passed() / 1000)} s: ${killer.kills} kills, ${writers.acknowledged} writes`);
  }
}

function appendWith(client) {
  return async (key, token) => {
    try {
      await client.append(key, token, { timeoutMs: WRITE_TIMEOUT_MS });
      return 'ok';
    } catch (error) {
      if (error.kind === undefined) throw error;
      return error.kind === 'unknown' ? 'unknown' : 'refused';
    }
  };
}

async function readAll(cluster, client, records) {
  const wrong = await readBack(
    records,
    async (key) => (await client.get(key))?.value.toString('latin1') ?? null,
    'cluster',
  );
  say(`read back through the cluster: ${records.length} keys, ${wrong.length} wrong`);
  const after = await touchAll(client);
  const digests = await compareDigests(() => client.admin.status(), after);
  wrong.push(...digests.wrong);
  say(
    `digests compared on all replicas: ${digests.compared} shards, ${digests.wrong.length} wrong`,
  );
  const twice = await scannedTwice(client, records);
  say(`scanned: ${records.length} keys, ${twice.length} missing or there twice`);
  wrong.push(...twice);
  // Of moved shards a node has some only.
  for (const { id } of flags.reshard ? [] : (await cluster.processes()).nodes) {
    const read = async (key) => {
      const value = await client.admin.localRead(0, Buffer.from(key), { node: id });
      return value === null ? null : Buffer.from(value).toString('latin1');
    };
    const local = await readBack(records, read, `node ${id}`);
    say(`read from the replicas of node ${id}: ${records.length} keys, ${local.length} wrong`);
    wrong.push(...local);
  }
  return wrong;
}

/** Runs `work` while shards change; gives what is wrong with that. */
async function resharding(client, killer, work) {
  const resharder = new Resharder(client.admin, 1, () => undefined);
  const owners = new Owners(client, () => killer.quorumSince);
  const watching = owners.run();
  resharder.start();
  try {
    await work();
  } finally {
    await resharder.stop();
    owners.stop();
    await watching;
  }
  const done = Object.entries(resharder.counts).map(([kind, { done }]) => `${kind} ${done}`);
  say(`shards changed: ${done.join(', ')}`);
  const longest = Math.round(owners.longestMs);
  say(`longest wait of a slot for its owner: ${longest} ms`);
  return longest > LONGEST_WITHOUT_OWNER_MS ? [`a slot had no owner for ${longest} ms`] : [];
}

async function main(cluster) {
  if (fillKeys > 0) Object.assign(cluster.env, UNTHROTTLED);
  await cluster.up(nodes);
  if (fillKeys > 0) await fill(cluster, fillKeys, FILL_VALUE_BYTES);
  const client = await connect({ endpoints: await cluster.endpoints() });
  const writers = new Writers(appendWith(client));
  const killer = new Killer(cluster, () => client.admin.status(), PAUSE_AFTER_KILL_MS);
  const writing = writers.run(CALLERS);
  const killing = () => storm(killer, writers).finally(() => writers.stop());
  const wrong = flags.reshard ? await resharding(client, killer, killing) : [];
  if (!flags.reshard) await killing();
  await writing;
  // A node that stays away or a key that cannot be read is from here on the fault of the kills.
  code = 8;
  await cluster.rkv(['cluster', 'wait', '--name', cluster.name, '--timeout', '60s'], 90_000);
  const { kills, leaderKills, allKills } = killer;
  say(`kills: ${kills}, of a leader: ${leaderKills}, of all nodes at once: ${allKills}`);
  const { acknowledged, refused, unknown } = writers;
  say(`writes: ${acknowledged} acknowledged, ${refused} refused, ${unknown} of unknown outcome`);
  say(`longest time without an acknowledged write: ${Math.round(writers.longestStallMs)} ms`);
  wrong.push(...(await readAll(cluster, client, writers.records)));
  await client.close();
  for (const line of wrong.slice(0, 20)) say(`WRONG ${line}`);
  if (wrong.length > 0) return 8;
  const lacking = missing(killer, writers);
  if (lacking.length > 0) say(`too little happened: ${lacking.join(', ')}`);
  return lacking.length > 0 ? 5 : 0;
}

const cluster = new Cluster('kill-loop');
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, () => void cluster.down().finally(() => process.exit(130)));
}
let code = 5;
try {
  code = await main(cluster);
} catch (error) {
  say(`kill-loop: ${error.message}`);
} finally {
  await cluster.down().catch((error) => say(error.message));
}
if (code === 0) cluster.remove();
else say(`the cluster's directory is kept: ${cluster.root}`);
say(code === 0 ? 'nothing was lost' : `exit ${code}`);
process.exit(code);
