/** Power cuts and frozen disks, simulated with loop devices. */
import assert from 'node:assert/strict';
import { mkdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import type { Scope } from '../lib/scope.js';
import type { FaultScenario } from './scenario.js';
import { MAX_FAILOVER_MS, Testbed } from './testbed.js';

const REQUIRES = ['root', 'losetup', 'mkfs.ext4'];

/**
 * An ext4 file system on a loop device. Unsynced data is only in the page cache, so a copy of the
 * backing image is what the disk would hold after a power cut.
 */
class LoopDisk {
  readonly mountPoint: string;
  readonly #image: string;
  #device: string | null = null;

  private constructor(directory: string) {
    this.mountPoint = join(directory, 'mount');
    this.#image = join(directory, 'disk.img');
  }

  static async create(scope: Scope): Promise<LoopDisk> {
    const disk = new LoopDisk(scope.tempDir('disk'));
    await mkdir(disk.mountPoint);
    await execa`truncate -s 192M ${disk.#image}`;
    await execa`mkfs.ext4 -q -F ${disk.#image}`;
    scope.defer(() => disk.#unmount());
    await disk.#mount();
    return disk;
  }

  /** Copies the durable contents. The node must be paused. */
  async snapshot(): Promise<void> {
    await execa`cp --sparse=always ${this.#image} ${this.#image}.snapshot`;
  }

  /** Remounts the last snapshot. The node must have exited. */
  async restore(): Promise<void> {
    await this.#unmount();
    await rename(`${this.#image}.snapshot`, this.#image);
    await this.#mount();
  }

  async #mount(): Promise<void> {
    this.#device = (await execa`losetup --find --show ${this.#image}`).stdout;
    await execa`mount ${this.#device} ${this.mountPoint}`;
  }

  async #unmount(): Promise<void> {
    const device = this.#device;
    if (device === null) return;
    this.#device = null;
    try {
      await execa`umount ${this.mountPoint}`.catch(() => execa`umount -l ${this.mountPoint}`);
    } finally {
      await execa`losetup -d ${device}`;
    }
  }
}

async function startOnLoopDisks(scope: Scope, nodes: number) {
  const disks: LoopDisk[] = [];
  while (disks.length < nodes) disks.push(await LoopDisk.create(scope));
  const locations = disks.map((disk) => ({ directory: disk.mountPoint }));
  return { testbed: await Testbed.start(scope, locations), disks };
}

/** Pauses all the nodes first, so that they lose power at nearly the same instant. */
async function cutPower(testbed: Testbed, disks: LoopDisk[], ids: number[]): Promise<void> {
  for (const id of ids) testbed.node(id).signal('SIGSTOP');
  for (const id of ids) await disks[id - 1]!.snapshot();
  for (const id of ids) await testbed.node(id).kill();
  for (const id of ids) await disks[id - 1]!.restore();
}

function repeatedPowerCuts(
  { nodes, cuts }: { nodes: number; cuts: number },
  chooseVictims: (round: number, testbed: Testbed) => number[] | Promise<number[]>,
): FaultScenario['run'] {
  return async (scope) => {
    const { testbed, disks } = await startOnLoopDisks(scope, nodes);
    for (let round = 0; round < cuts; round++) {
      const victims = await chooseVictims(round, testbed);
      await cutPower(testbed, disks, victims);
      await Promise.all(victims.map((id) => testbed.node(id).start()));
      await testbed.waitUntilServing();
      await sleep(700 + 300 * round);
    }
    const { unknown, refused } = await testbed.client.call('takeStats');
    return `${cuts} cuts, ${await testbed.verify()} (${unknown} unknown, ${refused} refused)`;
  };
}

export const DISK_FAULTS: readonly FaultScenario[] = [
  {
    name: 'power-cut-one',
    description: 'cut the power to each node in turn',
    requires: REQUIRES,
    run: repeatedPowerCuts({ nodes: 3, cuts: 6 }, (round) => [1 + (round % 3)]),
  },
  {
    name: 'power-cut-leaders',
    description: 'repeatedly cut the power to the node that leads the most shards',
    requires: REQUIRES,
    run: repeatedPowerCuts({ nodes: 3, cuts: 5 }, async (_, testbed) => [
      await testbed.busiestLeader(),
    ]),
  },
  {
    name: 'power-cut-all',
    description: 'cut the power to all nodes at once',
    requires: REQUIRES,
    run: repeatedPowerCuts({ nodes: 3, cuts: 4 }, () => [1, 2, 3]),
  },
  {
    name: 'power-cut-alone',
    description: 'cut the power to a single-node cluster',
    requires: REQUIRES,
    run: repeatedPowerCuts({ nodes: 1, cuts: 6 }, () => [1]),
  },
  {
    name: 'power-cut-and-pauses',
    description: 'pause two of five nodes, cut the power to a third, then pause the other two',
    requires: REQUIRES,
    async run(scope) {
      const { testbed, disks } = await startOnLoopDisks(scope, 5);
      for (const id of [1, 2]) testbed.node(id).signal('SIGSTOP');
      await sleep(1_000);
      await cutPower(testbed, disks, [3]);
      testbed.node(3).launch();
      await sleep(2_000);
      for (const id of [1, 2]) testbed.node(id).signal('SIGCONT');
      for (const id of [4, 5]) testbed.node(id).signal('SIGSTOP');
      const failoverMs = await testbed.waitUntilServing([4, 5]);
      for (const id of [4, 5]) testbed.node(id).signal('SIGCONT');
      return `failover ${failoverMs} ms, ${await testbed.verify()}`;
    },
  },
  {
    name: 'hanging-disk',
    description: "freeze the leader's file system",
    requires: [...REQUIRES, 'fsfreeze'],
    async run(scope, { durationMs }) {
      const { testbed, disks } = await startOnLoopDisks(scope, 3);
      const leader = await testbed.busiestLeader();
      const { mountPoint } = disks[leader - 1]!;
      await testbed.client.call('takeStats');
      const summary = await scope.nested(async (frozen) => {
        frozen.defer(() => execa`fsfreeze --unfreeze ${mountPoint}`);
        await execa`fsfreeze --freeze ${mountPoint}`;
        const failoverMs = await testbed.expectFailover(leader);
        await sleep(durationMs - failoverMs);
        const { longestGapMs } = await testbed.client.call('takeStats');
        assert(longestGapMs <= MAX_FAILOVER_MS, `Writes stalled for ${longestGapMs} ms`);
        return `failover ${failoverMs} ms, write gap ${longestGapMs} ms`;
      });
      await testbed.waitUntilServing();
      return `${summary}, ${await testbed.verify()}`;
    },
  },
];
