/** Network partitions that drop packets silently, in one direction or both. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { residentMb } from '../lib/process.js';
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

  async heal(): Promise<void> {
    for (const rule of this.#rules.splice(0)) await execa`ip -n ${ROUTER} rule del ${rule}`;
  }
}

async function startInNamespaces(scope: Scope, nodes: number) {
  const ids = Array.from({ length: nodes }, (_, i) => i + 1);
  const network = await Network.create(scope, [...ids, MAIN_CLIENT, MINORITY_CLIENT]);
  const locations = ids.map((id) => ({ ip: hostIp(id), namespace: hostNamespace(id) }));
  return { network, testbed: await Testbed.start(scope, locations, hostNamespace(MAIN_CLIENT)) };
}

async function healAndVerify(network: Network, testbed: Testbed): Promise<string> {
  await network.heal();
  await testbed.waitUntilServing();
  return testbed.verify();
}

/** Returns the write statistics and the number of term changes during `action`. */
async function observe(testbed: Testbed, action: () => Promise<void>) {
  const sumTerms = async () => (await testbed.shards()).reduce((sum, { term }) => sum + term, 0);
  const termsBefore = await sumTerms();
  await testbed.client.call('takeStats');
  await action();
  const stats = await testbed.client.call('takeStats');
  return { ...stats, termChanges: (await sumTerms()) - termsBefore };
}

/** A partial partition must not cause repeated elections or fail more than 5% of writes. */
async function expectStableLeaders(testbed: Testbed, durationMs: number): Promise<string> {
  await sleep(PARTITION_DETECTION_MS);
  const { ok, refused, unknown, termChanges } = await observe(testbed, () => sleep(durationMs));
  const percent = (100 * ok) / (ok + refused + unknown);
  const summary = `${termChanges} term changes, ${percent.toFixed(1)}% of writes succeeded`;
  assert(termChanges <= 2 && percent >= 95, `The cluster is unstable: ${summary}`);
  return summary;
}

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
];
