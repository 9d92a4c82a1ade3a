/** Network faults: silent partitions in one direction or both, and narrow or flapping links. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { residentMb, waitFor } from '../lib/process.js';
import type { Scope } from '../lib/scope.js';
import { ClientProcess } from './processes.js';
import type { FaultScenario } from './scenario.js';
import { ELECTION_TIMEOUT_MS, Testbed } from './testbed.js';

const REQUIRES = ['root', 'ip'];
/** Host numbers of the clients. A node's host number is its ID. */
const MAIN_CLIENT = 100;
const MINORITY_CLIENT = 101;
const ROUTER = `rkvf${process.pid}r`;
const PARTITION_DETECTION_MS = 8_000;
const MAX_ISOLATED_LEADER_MB = 730;
const LARGE_VALUE_BYTES = 7_000_000;

const hostIp = (host: number) => `10.77.${host}.2`;
const hostNamespace = (host: number) => `rkvf${process.pid}n${host}`;
const otherNodes = (id: number) => [1, 2, 3].filter((other) => other !== id);

/** One namespace per host, joined by a router namespace. The machine's own network is untouched. */
class Network {
  readonly #rules: string[][] = [];

  static async create(scope: Scope, hosts: readonly number[]): Promise<Network> {
    for (const namespace of [ROUTER, ...hosts.map(hostNamespace)]) {
      await execa`ip netns add ${namespace}`;
      scope.defer(() => execa`ip netns del ${namespace}`);
    }
    await execa`ip netns exec ${ROUTER} sysctl -qw net.ipv4.ip_forward=1`;
    for (const host of hosts) {
      const namespace = hostNamespace(host);
      const gateway = `10.77.${host}.1`;
      await execa`ip -n ${namespace} link add up0 type veth peer name d${host} netns ${ROUTER}`;
      await execa`ip -n ${namespace} addr add ${hostIp(host)}/24 dev up0`;
      await execa`ip -n ${ROUTER} addr add ${gateway}/24 dev d${host}`;
      await execa`ip -n ${namespace} link set lo up`;
      await execa`ip -n ${namespace} link set up0 up`;
      await execa`ip -n ${ROUTER} link set d${host} up`;
      await execa`ip -n ${namespace} route add default via ${gateway}`;
    }
    return new Network();
  }

  async dropPackets(from: number, to: number): Promise<void> {
    const rule = ['from', hostIp(from), 'to', hostIp(to), 'blackhole'];
    await execa`ip -n ${ROUTER} rule add ${rule}`;
    this.#rules.push(rule);
  }

  /** Drops packets in both directions between `host` and each of `peers`. */
  async partition(host: number, peers: readonly number[]): Promise<void> {
    for (const peer of peers) {
      await this.dropPackets(host, peer);
      await this.dropPackets(peer, host);
    }
  }

  /** Limits each node's link in both directions. Packets queue for up to 100 ms. */
  async limitBandwidth(hosts: readonly number[], mbits: number): Promise<void> {
    const qdisc = `root tbf rate ${mbits}mbit burst 64k latency 100ms`.split(' ');
    for (const host of hosts) {
      await execa`tc -n ${hostNamespace(host)} qdisc replace dev up0 ${qdisc}`;
      await execa`tc -n ${ROUTER} qdisc replace dev d${host} ${qdisc}`;
    }
  }

  /**
   * Silently drops the full-sized packets that `hosts` send, like an MTU black hole (RFC 2923).
   * Returns a function that repairs the path.
   */
  async dropLargePackets(hosts: readonly number[]): Promise<() => Promise<void>> {
    // A token bucket drops every packet that is larger than the bucket.
    const qdisc = 'root tbf rate 100mbit burst 1400 limit 1m'.split(' ');
    const namespaces = hosts.map(hostNamespace);
    for (const namespace of namespaces) await execa`tc -n ${namespace} qdisc add dev up0 ${qdisc}`;
    return async () => {
      for (const namespace of namespaces) await execa`tc -n ${namespace} qdisc del dev up0 root`;
    };
  }

  async heal(): Promise<void> {
    for (const rule of this.#rules.splice(0)) await execa`ip -n ${ROUTER} rule del ${rule}`;
  }
}

async function startInNamespaces(scope: Scope, nodes: number, flags: readonly string[] = []) {
  const ids = Array.from({ length: nodes }, (_, i) => i + 1);
  const network = await Network.create(scope, [...ids, MAIN_CLIENT, MINORITY_CLIENT]);
  const locations = ids.map((id) => ({ ip: hostIp(id), namespace: hostNamespace(id) }));
  const testbed = await Testbed.start(scope, locations, hostNamespace(MAIN_CLIENT), flags);
  return { network, testbed };
}

async function healAndVerify(network: Network, testbed: Testbed): Promise<string> {
  await network.heal();
  await testbed.waitUntilServing();
  return testbed.verify();
}

/** Returns the write statistics and the number of term changes during `action`. */
async function observe(
  testbed: Testbed,
  action: () => Promise<void>,
  excluded: readonly number[] = [],
) {
  const sumTerms = async () =>
    (await testbed.shards(excluded)).reduce((sum, { term }) => sum + term, 0);
  const termsBefore = await sumTerms();
  await testbed.client.call('takeStats');
  await action();
  const stats = await testbed.client.call('takeStats');
  return { ...stats, termChanges: (await sumTerms()) - termsBefore };
}

/** A partial partition must not cause repeated elections or fail more than 5% of writes. */
async function expectStableLeaders(
  testbed: Testbed,
  durationMs: number,
  excluded: readonly number[] = [],
): Promise<string> {
  await sleep(PARTITION_DETECTION_MS);
  const { ok, refused, unknown, termChanges } = await observe(
    testbed,
    () => sleep(durationMs),
    excluded,
  );
  const percent = (100 * ok) / (ok + refused + unknown);
  const summary = `${termChanges} term changes, ${percent.toFixed(1)}% of writes succeeded`;
  assert(termChanges <= 2 && percent >= 95, `The cluster is unstable: ${summary}`);
  return summary;
}

/** Sets three large values at once through a node. None may fail, and no leader may change. */
async function expectLargeWrites(testbed: Testbed, node: number): Promise<string> {
  const address = testbed.node(node).spec.redisAddress!;
  let errors: string[] = [];
  let seconds = 0;
  const { termChanges } = await observe(testbed, async () => {
    const startedAt = performance.now();
    errors = await testbed.client.call('setLarge', address, 3, LARGE_VALUE_BYTES);
    seconds = (performance.now() - startedAt) / 1000;
    await testbed.waitUntilServing();
  });
  const summary = `${seconds.toFixed(1)} s, ${termChanges} term changes, ${errors.length} errors`;
  assert(termChanges === 0 && errors.length === 0, `Through node ${node}: ${summary} ${errors}`);
  return summary;
}

const narrowLinks = (mbits: number): FaultScenario => ({
  name: `links-of-${mbits}-mbit`,
  description: 'set three values of 7 MB on the leader, then three through a follower',
  requires: [...REQUIRES, 'tc'],
  async run(scope) {
    const { network, testbed } = await startInNamespaces(scope, 3);
    const leader = await testbed.busiestLeader();
    await network.limitBandwidth([1, 2, 3], mbits);
    const direct = await expectLargeWrites(testbed, leader);
    const forwarded = await expectLargeWrites(testbed, otherNodes(leader)[0]!);
    return `leader: ${direct}; follower: ${forwarded}; ${await testbed.verify()}`;
  },
});

const narrowCatchUp = (source: 'log' | 'snapshot'): FaultScenario => ({
  name: `narrow-catch-up-by-${source}`,
  description: 'restart a follower that has missed 56 MB, on links of 20 Mbit/s',
  requires: [...REQUIRES, 'tc'],
  async run(scope) {
    const flags =
      source === 'snapshot' ? ['--log-bytes-per-group=2MiB', '--flush-bytes=512KiB'] : [];
    const { network, testbed } = await startInNamespaces(scope, 3, flags);
    const follower = testbed.node(3);
    await follower.kill();
    await testbed.waitUntilServing([3]);
    const address = testbed.node(1).spec.redisAddress!;
    assert.deepEqual(await testbed.client.call('setLarge', address, 8, LARGE_VALUE_BYTES), []);
    await sleep(PARTITION_DETECTION_MS);
    await network.limitBandwidth([1, 2, 3], 20);
    const applied = async (id: number) =>
      (await testbed.shards(otherNodes(id))).map(
        ({ members }) => members.find(({ node }) => node === id)?.applied ?? 0,
      );
    const goals = await applied(1);
    const hasCaughtUp = async () => (await applied(3)).every((index, i) => index >= goals[i]!);
    const startedAt = performance.now();
    const { termChanges, longestGapMs } = await observe(testbed, async () => {
      await follower.start();
      await waitFor('node 3 to catch up', hasCaughtUp, { timeoutMs: 120_000 });
    });
    const seconds = Math.round((performance.now() - startedAt) / 1000);
    const log = readFileSync(follower.spec.logPath, 'utf8');
    assert.equal(log.includes('snapshot installed'), source === 'snapshot');
    assert(!log.includes('peer down'), 'Node 3 lost a connection');
    assert(termChanges === 0, `Catching up caused ${termChanges} term changes`);
    return `${seconds} s, write gap ${longestGapMs} ms, ${await testbed.verify()}`;
  },
});

export const NETWORK_FAULTS: readonly FaultScenario[] = [
  {
    name: 'full-partition',
    description: 'isolate the leader with one client, which reads and sends 10,000 writes',
    requires: REQUIRES,
    async run(scope) {
      const { network, testbed } = await startInNamespaces(scope, 3);
      const leader = await testbed.busiestLeader();
      const { spec, pid } = testbed.node(leader);
      await testbed.client.call('set', 'stale?', 'old');
      const minority = await ClientProcess.start(
        scope,
        [spec.grpcAddress],
        hostNamespace(MINORITY_CLIENT),
      );
      await minority.call('get', 'stale?', 5_000);
      await network.partition(leader, [...otherNodes(leader), MAIN_CLIENT]);
      await network.partition(MINORITY_CLIENT, otherNodes(leader));
      const failoverMs = await testbed.expectFailover(leader);
      await testbed.client.call('set', 'stale?', 'new');
      const value = await minority.call('get', 'stale?', 2_000).catch(() => null);
      assert(value !== 'old', 'The isolated leader served a stale read');
      const acknowledged = await minority.call('flood', 10_000);
      assert(acknowledged === 0, `The isolated leader acknowledged ${acknowledged} writes`);
      const rss = Math.round(residentMb(pid));
      assert(rss < MAX_ISOLATED_LEADER_MB, `The isolated leader grew to ${rss} MB`);
      return `failover ${failoverMs} ms, RSS ${rss} MB, ${await healAndVerify(network, testbed)}`;
    },
  },
  {
    name: 'partial-partition',
    description: 'separate the leader from one follower; the third node reaches both',
    requires: REQUIRES,
    async run(scope, { durationMs }) {
      const { network, testbed } = await startInNamespaces(scope, 3);
      const leader = await testbed.busiestLeader();
      await network.partition(leader, otherNodes(leader).slice(0, 1));
      const summary = await expectStableLeaders(testbed, durationMs);
      return `${summary}, ${await healAndVerify(network, testbed)}`;
    },
  },
  {
    name: 'partial-partition-of-five',
    description: 'keep nodes 1 to 3 connected; node 4 reaches only 2, and node 5 only 3',
    requires: REQUIRES,
    async run(scope, { durationMs }) {
      const { network, testbed } = await startInNamespaces(scope, 5);
      await network.partition(4, [1, 3, 5]);
      await network.partition(5, [1, 2]);
      const summary = await expectStableLeaders(testbed, durationMs);
      return `${summary}, ${await healAndVerify(network, testbed)}`;
    },
  },
  {
    name: 'one-way-partition',
    description: "drop the leader's inbound packets, then the next leader's outbound packets",
    requires: REQUIRES,
    async run(scope) {
      const { network, testbed } = await startInNamespaces(scope, 3);
      const first = await testbed.busiestLeader();
      for (const peer of otherNodes(first)) await network.dropPackets(peer, first);
      const inboundMs = await testbed.expectFailover(first);
      await network.heal();
      await testbed.waitUntilServing();
      const second = await testbed.busiestLeader();
      for (const peer of otherNodes(second)) await network.dropPackets(second, peer);
      const outboundMs = await testbed.expectFailover(second);
      return `failovers ${inboundMs} and ${outboundMs} ms, ${await healAndVerify(network, testbed)}`;
    },
  },
  {
    name: 'cut-off-follower',
    description: 'isolate a follower; its return must not trigger an election',
    requires: REQUIRES,
    async run(scope, { durationMs }) {
      const { network, testbed } = await startInNamespaces(scope, 3);
      await network.partition(3, [1, 2]);
      await testbed.waitUntilServing([3]);
      await sleep(durationMs);
      const { termChanges, longestGapMs } = await observe(testbed, async () => {
        await network.heal();
        await sleep(3_000);
      });
      assert(termChanges === 0, `The returning follower caused ${termChanges} term changes`);
      assert(longestGapMs < ELECTION_TIMEOUT_MS, `Writes stalled for ${longestGapMs} ms`);
      return `write gap ${longestGapMs} ms, ${await testbed.verify()}`;
    },
  },
  narrowLinks(50),
  narrowLinks(20),
  {
    name: 'narrow-links-by-api',
    description:
      'write 7 MB through a follower at 20 Mbit/s: by HTTP, the client and a cross-shard MSET',
    requires: [...REQUIRES, 'tc'],
    async run(scope) {
      const { network, testbed } = await startInNamespaces(scope, 3, [
        '--listen-http=0.0.0.0:7411',
      ]);
      const { spec } = testbed.node(otherNodes(await testbed.busiestLeader())[0]!);
      await network.limitBandwidth([1, 2, 3], 20);
      const times: string[] = [];
      const { termChanges } = await observe(testbed, async () => {
        for (const [api, address] of [
          ['http', `${hostIp(spec.id)}:7411`],
          ['client', spec.grpcAddress],
          ['mset', spec.redisAddress!],
        ] as const) {
          const startedAt = performance.now();
          await testbed.client
            .call('writeLarge', api, address, LARGE_VALUE_BYTES)
            .catch((error) => assert.fail(`${api}: ${error}`));
          times.push(`${api} ${((performance.now() - startedAt) / 1000).toFixed(1)} s`);
        }
        await testbed.waitUntilServing();
      });
      assert(termChanges === 0, `The writes caused ${termChanges} term changes`);
      return `${times.join(', ')}, ${await testbed.verify()}`;
    },
  },
  narrowCatchUp('log'),
  narrowCatchUp('snapshot'),
  {
    name: 'mtu-black-hole',
    description: 'drop the full-sized packets that the leader sends, then those of all nodes',
    requires: [...REQUIRES, 'tc'],
    async run(scope, { durationMs }) {
      const { network, testbed } = await startInNamespaces(scope, 3);
      const leader = await testbed.busiestLeader();
      const repairLeader = await network.dropLargePackets([leader]);
      const failoverMs = await testbed.expectFailover(leader);
      const summary = await expectStableLeaders(testbed, durationMs, [leader]);
      const repairOthers = await network.dropLargePackets(otherNodes(leader));
      await sleep(PARTITION_DETECTION_MS);
      await repairLeader();
      await repairOthers();
      return `failover ${failoverMs} ms, ${summary}, ${await healAndVerify(network, testbed)}`;
    },
  },
  {
    name: 'flapping-link',
    description: "take the leader's link down for 4 s and up for 12 s, six times",
    requires: REQUIRES,
    async run(scope) {
      const { network, testbed } = await startInNamespaces(scope, 3);
      const leader = await testbed.busiestLeader();
      let interruptions = 0;
      for (let i = 0; i < 6; i++) {
        const shards = await testbed.shards([leader]);
        if (shards.some((shard) => shard.leader === leader)) interruptions++;
        await network.partition(leader, otherNodes(leader));
        await sleep(4_000);
        await network.heal();
        await sleep(12_000);
      }
      assert(interruptions <= 2, `Node ${leader} was leading at ${interruptions} of 6 outages`);
      return `${interruptions} interruptions, ${await testbed.verify()}`;
    },
  },
];
