import { describe, expect, it } from 'vitest';
import { trackSuspends } from '../../src/common/clock.js';
import type { EpochMs } from '../../src/common/time.js';
import { ClusterClock } from '../../src/raftstore/cluster-clock.js';
import { nodeId } from '../../src/shard/ids.js';
import { manualClock } from '../support/manual-clock.js';

const HOUR = 3_600_000;
const at = (ms: number): EpochMs => ms as EpochMs;

describe('the cluster clock', () => {
  it('runs from the applied time until a majority of clocks has reported', () => {
    const clock = manualClock(5 * HOUR);
    const cluster = new ClusterClock(clock, at(1_000));
    clock.advance(100);
    cluster.adjust(3);
    expect(cluster.now()).toBe(1_100);
    cluster.onHeartbeat(nodeId(2), clock.wall());
    cluster.adjust(3);
    expect(cluster.now()).toBe(clock.wall());
  });

  it('trusts its own clock when it is alone', () => {
    const clock = manualClock(5 * HOUR);
    const cluster = new ClusterClock(clock, at(0));
    cluster.adjust(1);
    expect(cluster.now()).toBe(5 * HOUR);
  });

  it('trusts its own clock alone in a two-node cluster, but not in a four-node cluster', () => {
    const clock = manualClock(5 * HOUR);
    const cluster = new ClusterClock(clock, at(0));
    cluster.adjust(4);
    expect(cluster.trusted).toBe(false);
    // It first gives its peer some time to connect.
    cluster.adjust(2);
    expect(cluster.trusted).toBe(false);
    clock.advance(3_000);
    cluster.adjust(2);
    expect(cluster.trusted).toBe(true);
    expect(cluster.now()).toBe(clock.wall());
  });

  it('is never moved by a minority, whichever nodes are up', () => {
    for (let nodes = 3; nodes <= 9; nodes++) {
      const wrong = Math.ceil(nodes / 2) - 1;
      for (let up = 1; up <= nodes; up++) {
        for (const skew of [4_000, HOUR]) {
          const clock = manualClock(10 * HOUR + skew);
          const cluster = new ClusterClock(clock, at(9 * HOUR));
          const trueTime = () => 10 * HOUR + clock.monotonic();
          for (let second = 0; second < 20; second++) {
            clock.advance(1_000);
            for (let id = 2; id <= up; id++)
              cluster.onHeartbeat(nodeId(id), trueTime() + (id <= wrong ? skew : 0));
            cluster.adjust(nodes, new Set(), false, () => true);
            expect(cluster.proposedWallOffsetMs).toBeNull();
          }
          expect(cluster.trusted).toBe(up > wrong);
          expect(cluster.now()).toBe(trueTime() - (up > wrong ? 0 : HOUR));
        }
      }
    }
  });

  it('needs a second clock even if this node is a quorum by itself', () => {
    const clock = manualClock(9 * HOUR);
    const cluster = new ClusterClock(clock, at(0));
    const adjust = (isQuorum: boolean) => cluster.adjust(4, new Set(), false, () => isQuorum);
    adjust(true);
    expect(cluster.trusted).toBe(false);
    cluster.onHeartbeat(nodeId(2), 5 * HOUR);
    adjust(false);
    expect(cluster.trusted).toBe(false);
    adjust(true);
    expect(cluster.now()).toBe(5 * HOUR);
  });

  it('ignores the clocks of non-voting nodes', () => {
    const clock = manualClock(5 * HOUR);
    const readers = new Set([4, 5, 6].map(nodeId));
    const cluster = new ClusterClock(clock, at(0));
    const receive = (id: number, ms: number): void => cluster.onHeartbeat(nodeId(id), ms);
    for (const id of [4, 5, 6]) receive(id, 9 * HOUR);
    cluster.adjust(3, readers);
    expect(cluster.trusted).toBe(false);
    receive(2, clock.wall());
    cluster.adjust(3, readers);
    expect(cluster.trusted).toBe(true);
    expect(cluster.now()).toBe(clock.wall());
  });

  it('ignores its own clock on a non-voting node', () => {
    const clock = manualClock(5 * HOUR);
    const cluster = new ClusterClock(clock, at(0));
    const readers = new Set([nodeId(4)]);
    cluster.adjust(2, readers, true);
    expect(cluster.trusted).toBe(false);
    cluster.onHeartbeat(nodeId(1), 7 * HOUR);
    cluster.onHeartbeat(nodeId(2), 7 * HOUR);
    cluster.adjust(2, readers, true);
    expect(cluster.now()).toBe(7 * HOUR);
  });

  it('is unaffected by one wrong clock out of three', () => {
    for (const skew of [-2 * HOUR, 2 * HOUR]) {
      const clock = manualClock(10 * HOUR);
      const cluster = new ClusterClock(clock, at(10 * HOUR));
      for (let i = 0; i < 100; i++) {
        clock.advance(100);
        cluster.onHeartbeat(nodeId(2), clock.wall());
        cluster.onHeartbeat(nodeId(3), clock.wall() + skew);
        cluster.adjust(3);
      }
      expect(Math.abs(cluster.now() - clock.wall())).toBeLessThanOrEqual(1);
    }
  });

  it('discards the wrong clock of a peer that went down', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR));
    const trueTime = () => 10 * HOUR + clock.monotonic();
    for (let i = 0; i < 50; i++) {
      clock.advance(100);
      cluster.onHeartbeat(nodeId(2), trueTime() + HOUR);
      cluster.onHeartbeat(nodeId(3), trueTime());
      cluster.adjust(3);
    }
    cluster.onPeerDown(nodeId(2));
    clock.setWall(clock.wall() + HOUR);
    for (let i = 0; i < 50; i++) {
      clock.advance(100);
      cluster.onHeartbeat(nodeId(3), trueTime());
      cluster.adjust(3);
      expect(Math.abs(cluster.now() - trueTime())).toBeLessThanOrEqual(1);
    }
  });

  it('is unaffected when only the local wall clock jumps back', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR));
    const trueTime = () => 10 * HOUR + clock.monotonic();
    for (let i = 0; i < 50; i++) {
      if (i === 25) clock.setWall(clock.wall() - HOUR);
      clock.advance(100);
      cluster.onHeartbeat(nodeId(2), trueTime());
      cluster.onHeartbeat(nodeId(3), trueTime());
      cluster.adjust(3);
    }
    expect(Math.abs(cluster.now() - trueTime())).toBeLessThanOrEqual(1);
  });

  it('follows neither of two clocks that disagree', () => {
    // Small skews are slewed, and large ones count as jumps.
    const skew = [-2 * HOUR, -3_000, 3_000, 2 * HOUR];
    for (const [own, other] of skew.flatMap((by) => [[by, 0] as const, [0, by] as const])) {
      const clock = manualClock(10 * HOUR);
      const cluster = new ClusterClock(clock, at(10 * HOUR));
      const trueTime = () => 10 * HOUR + clock.monotonic();
      for (let i = 0; i < 600; i++) {
        if (i === 50) clock.setWall(clock.wall() + own);
        clock.advance(100);
        cluster.onHeartbeat(nodeId(2), trueTime() + (i < 50 ? 0 : other));
        cluster.adjust(3);
        expect(Math.abs(cluster.now() - trueTime())).toBeLessThanOrEqual(1);
      }
    }
  });

  it('follows the applied time when it starts with two clocks that disagree', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR - 7_000));
    const trueTime = () => 10 * HOUR + clock.monotonic();
    for (let i = 0; i < 50; i++) {
      clock.advance(100);
      cluster.onHeartbeat(nodeId(2), trueTime() - 2 * HOUR);
      cluster.adjust(3);
      // An entry from the leader carries the correct time.
      if (i === 10) cluster.advanceTo(at(trueTime()));
    }
    expect(Math.abs(cluster.now() - trueTime())).toBeLessThanOrEqual(1);
  });

  it('adopts a running peer’s cluster time at startup, regardless of wall clocks', () => {
    for (const skew of [-2 * HOUR, 2 * HOUR]) {
      const clock = manualClock(10 * HOUR + skew);
      const cluster = new ClusterClock(clock, at(10 * HOUR - 4_000));
      cluster.onHeartbeat(nodeId(2), 10 * HOUR, 10 * HOUR + 20);
      cluster.adjust(3);
      expect(cluster.now()).toBe(10 * HOUR + 20);
    }
    // Even if all wall clocks agree on another time: the nodes slew toward it together.
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR - 9_000));
    cluster.onHeartbeat(nodeId(2), 10 * HOUR, 10 * HOUR - 5_000);
    cluster.onHeartbeat(nodeId(3), 10 * HOUR, 10 * HOUR - 5_100);
    cluster.adjust(3);
    expect(cluster.now()).toBe(10 * HOUR - 5_000);
  });

  it('ignores its own wrong clock while partitioned', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR));
    const trueTime = () => 10 * HOUR + clock.monotonic();
    for (let i = 0; i < 100; i++) {
      if (i === 50) clock.setWall(clock.wall() + 4_000);
      clock.advance(100);
      // The partition starts at the same moment as the clock jump.
      if (i < 50) cluster.onHeartbeat(nodeId(2), trueTime());
      if (i < 50) cluster.onHeartbeat(nodeId(3), trueTime());
      cluster.adjust(3);
    }
    expect(Math.abs(cluster.now() - trueTime())).toBeLessThanOrEqual(1);
  });

  it('slews by at most 10% of the elapsed time and never goes backward', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR));
    cluster.onHeartbeat(nodeId(2), clock.wall());
    cluster.adjust(2);
    const start = cluster.now();
    // Both wall clocks turn out to be five seconds behind.
    clock.setWall(clock.wall() - 5_000);
    let last = start;
    for (let i = 0; i < 10; i++) {
      clock.advance(1_000);
      cluster.onHeartbeat(nodeId(2), clock.wall());
      cluster.adjust(2);
      expect(cluster.now()).toBeGreaterThanOrEqual(last);
      last = cluster.now();
    }
    expect(last - start).toBeGreaterThanOrEqual(8_990);
    expect(last - start).toBeLessThanOrEqual(9_110);
  });

  it('does not step when all clocks are briefly wrong', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR));
    const trueTime = () => 10 * HOUR + clock.monotonic();
    for (let second = 0; second < 120; second++) {
      clock.setWall(trueTime() + (second >= 10 && second < 40 ? HOUR : 0));
      cluster.onHeartbeat(nodeId(2), clock.wall());
      cluster.adjust(2);
      expect(Math.abs(cluster.now() - trueTime())).toBeLessThanOrEqual(1);
      clock.advance(1_000);
    }
    expect(cluster.proposedWallOffsetMs).toBeNull();
  });

  it('counts system sleep immediately, but not a change of the wall clock', () => {
    const clock = manualClock(10 * HOUR);
    let sleptMs = 0;
    const suspendedMs = trackSuspends(clock, () => clock.monotonic() + sleptMs);
    const cluster = new ClusterClock({ ...clock, suspendedMs }, at(10 * HOUR));
    cluster.adjust(1);
    clock.setWall(11 * HOUR);
    expect(cluster.now()).toBe(10 * HOUR);
    sleptMs = 8 * HOUR;
    clock.setWall(19 * HOUR);
    expect(cluster.now()).toBe(18 * HOUR);
  });

  it('catches up with its peers after its machine was paused, and proposes no offset', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR));
    for (let second = 0; second < 30; second++) {
      clock.advance(1_000);
      if (second === 5) clock.setWall(clock.wall() + HOUR);
      cluster.onHeartbeat(nodeId(2), clock.wall(), clock.wall());
      cluster.adjust(3);
      expect(cluster.now()).toBe(clock.wall());
      expect(cluster.proposedWallOffsetMs).toBeNull();
    }
  });

  it('steps to the median on the first sync', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR - 6_000));
    cluster.onHeartbeat(nodeId(2), clock.wall());
    cluster.adjust(3);
    expect(cluster.now()).toBe(10 * HOUR);
    // After the first sync, a skew of this size causes no step.
    clock.setWall(clock.wall() + 6_000);
    clock.advance(1_000);
    cluster.onHeartbeat(nodeId(2), clock.wall());
    cluster.adjust(3);
    expect(cluster.now()).toBeLessThanOrEqual(10 * HOUR + 1_100);
  });

  it('steps forward by hours at startup', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(HOUR));
    cluster.onHeartbeat(nodeId(2), clock.wall());
    cluster.onHeartbeat(nodeId(3), clock.wall());
    cluster.adjust(3);
    expect(cluster.now()).toBe(10 * HOUR);
  });

  it('is not trusted until a majority has reported', () => {
    const cluster = new ClusterClock(manualClock(5 * HOUR), at(0));
    cluster.adjust(3);
    expect(cluster.trusted).toBe(false);
    cluster.onHeartbeat(nodeId(2), 5 * HOUR);
    cluster.adjust(3);
    expect(cluster.trusted).toBe(true);
  });

  it('is never behind an applied timestamp', () => {
    const clock = manualClock(HOUR);
    const cluster = new ClusterClock(clock, at(HOUR));
    cluster.advanceTo(at(HOUR + 500));
    expect(cluster.now()).toBe(HOUR + 500);
  });
});
