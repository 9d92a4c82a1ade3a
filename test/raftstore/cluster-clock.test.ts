import { describe, expect, it } from 'vitest';
import { type EpochMs, nodeId } from '../../src/common/ids.js';
import { ClusterClock } from '../../src/raftstore/cluster-clock.js';
import { manualClock } from '../support/manual-clock.js';

const HOUR = 3_600_000;
const at = (ms: number): EpochMs => ms as EpochMs;

describe('the cluster clock', () => {
  it('goes on from applied time until a majority of the clocks is heard', () => {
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

  it('one of two goes by its own while the other is silent, one of four does not', () => {
    const clock = manualClock(5 * HOUR);
    const cluster = new ClusterClock(clock, at(0));
    cluster.adjust(4);
    expect(cluster.trusted).toBe(false);
    cluster.adjust(2);
    expect(cluster.trusted).toBe(true);
    expect(cluster.now()).toBe(5 * HOUR);
  });

  it('asks only those that decide: three are enough when as many readers are off', () => {
    const clock = manualClock(5 * HOUR);
    const readers = new Set([4, 5, 6].map(nodeId));
    const cluster = new ClusterClock(clock, at(0));
    const hear = (id: number, ms: number): void => cluster.onHeartbeat(nodeId(id), ms);
    for (const id of [4, 5, 6]) hear(id, 9 * HOUR);
    cluster.adjust(3, readers);
    expect(cluster.trusted).toBe(false);
    hear(2, clock.wall());
    cluster.adjust(3, readers);
    expect(cluster.trusted).toBe(true);
    expect(cluster.now()).toBe(clock.wall());
  });

  it('of a reader has no say either', () => {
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

  it('one wrong clock among three moves nothing', () => {
    for (const wrong of [-2 * HOUR, 2 * HOUR]) {
      const clock = manualClock(10 * HOUR);
      const cluster = new ClusterClock(clock, at(10 * HOUR));
      for (let i = 0; i < 100; i++) {
        clock.advance(100);
        cluster.onHeartbeat(nodeId(2), clock.wall());
        cluster.onHeartbeat(nodeId(3), clock.wall() + wrong);
        cluster.adjust(3);
      }
      expect(Math.abs(cluster.now() - clock.wall())).toBeLessThanOrEqual(1);
    }
  });

  it('a wrong clock that is gone does not side with the next that goes wrong', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR));
    const right = () => 10 * HOUR + clock.monotonic();
    for (let i = 0; i < 50; i++) {
      clock.advance(100);
      cluster.onHeartbeat(nodeId(2), right() + HOUR);
      cluster.onHeartbeat(nodeId(3), right());
      cluster.adjust(3);
    }
    cluster.onPeerDown(nodeId(2));
    clock.setWall(clock.wall() + HOUR);
    for (let i = 0; i < 50; i++) {
      clock.advance(100);
      cluster.onHeartbeat(nodeId(3), right());
      cluster.adjust(3);
      expect(Math.abs(cluster.now() - right())).toBeLessThanOrEqual(1);
    }
  });

  it('its own clock jumping back an hour moves nothing when two others stand', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR));
    const right = () => 10 * HOUR + clock.monotonic();
    for (let i = 0; i < 50; i++) {
      if (i === 25) clock.setWall(clock.wall() - HOUR);
      clock.advance(100);
      cluster.onHeartbeat(nodeId(2), right());
      cluster.onHeartbeat(nodeId(3), right());
      cluster.adjust(3);
    }
    expect(Math.abs(cluster.now() - right())).toBeLessThanOrEqual(1);
  });

  it('of two clocks that disagree neither moves it, whichever is wrong', () => {
    const wrong = [-2 * HOUR, 2 * HOUR];
    for (const [own, other] of wrong.flatMap((by) => [[by, 0] as const, [0, by] as const])) {
      const clock = manualClock(10 * HOUR);
      const cluster = new ClusterClock(clock, at(10 * HOUR));
      const right = () => 10 * HOUR + clock.monotonic();
      for (let i = 0; i < 600; i++) {
        if (i === 50) clock.setWall(clock.wall() + own);
        clock.advance(100);
        cluster.onHeartbeat(nodeId(2), right() + (i < 50 ? 0 : other));
        cluster.adjust(3);
        expect(Math.abs(cluster.now() - right())).toBeLessThanOrEqual(1);
      }
    }
  });

  it('that starts among two that disagree goes on from what is applied', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR - 7_000));
    const right = () => 10 * HOUR + clock.monotonic();
    for (let i = 0; i < 50; i++) {
      clock.advance(100);
      cluster.onHeartbeat(nodeId(2), right() - 2 * HOUR);
      cluster.adjust(3);
      // Its leader knows the time.
      if (i === 10) cluster.advanceTo(at(right()));
    }
    expect(Math.abs(cluster.now() - right())).toBeLessThanOrEqual(1);
  });

  it('that starts takes the time of who has it, whatever the wall clocks say', () => {
    for (const wrong of [-2 * HOUR, 2 * HOUR]) {
      const clock = manualClock(10 * HOUR + wrong);
      const cluster = new ClusterClock(clock, at(10 * HOUR - 4_000));
      cluster.onHeartbeat(nodeId(2), 10 * HOUR, 10 * HOUR + 20);
      cluster.adjust(3);
      expect(cluster.now()).toBe(10 * HOUR + 20);
    }
    // Also when all agree on another: they are slewed towards that together.
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR - 9_000));
    cluster.onHeartbeat(nodeId(2), 10 * HOUR, 10 * HOUR - 5_000);
    cluster.onHeartbeat(nodeId(3), 10 * HOUR, 10 * HOUR - 5_100);
    cluster.adjust(3);
    expect(cluster.now()).toBe(10 * HOUR - 5_000);
  });

  it('cut off with a wrong clock of its own it goes on as it was', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR));
    const right = () => 10 * HOUR + clock.monotonic();
    for (let i = 0; i < 100; i++) {
      if (i === 50) clock.setWall(clock.wall() + HOUR);
      clock.advance(100);
      // Its peers fall silent at the moment at which it goes wrong.
      if (i < 50) cluster.onHeartbeat(nodeId(2), right());
      if (i < 50) cluster.onHeartbeat(nodeId(3), right());
      cluster.adjust(3);
    }
    expect(Math.abs(cluster.now() - right())).toBeLessThanOrEqual(1);
  });

  it('is slewed by a tenth of the time that passed, and never goes back', () => {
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

  it('all clocks wrong for a moment take no deadline away', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR));
    const right = () => 10 * HOUR + clock.monotonic();
    for (let second = 0; second < 120; second++) {
      clock.setWall(right() + (second >= 10 && second < 40 ? HOUR : 0));
      cluster.onHeartbeat(nodeId(2), clock.wall());
      cluster.adjust(2);
      expect(Math.abs(cluster.now() - right())).toBeLessThanOrEqual(1);
      clock.advance(1_000);
    }
    expect(cluster.upperBound()).toBe(cluster.now());
  });

  it('takes a long lead when it has stood for a minute, as after a sleep of the machine', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR));
    cluster.adjust(1);
    clock.setWall(clock.wall() + HOUR);
    for (let second = 0; second < 62; second++) {
      clock.advance(1_000);
      cluster.adjust(1);
      // What is given a time to live meanwhile has it also when the clock turns out to be right.
      expect(cluster.upperBound()).toBe(clock.wall());
    }
    expect(cluster.now()).toBe(clock.wall());
  });

  it('takes the median at once when it first hears a majority: nothing was stamped before', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(10 * HOUR - 6_000));
    cluster.onHeartbeat(nodeId(2), clock.wall());
    cluster.adjust(3);
    expect(cluster.now()).toBe(10 * HOUR);
    // Later a lead of that size is slewed.
    clock.setWall(clock.wall() + 6_000);
    clock.advance(1_000);
    cluster.onHeartbeat(nodeId(2), clock.wall());
    cluster.adjust(3);
    expect(cluster.now()).toBeLessThanOrEqual(10 * HOUR + 1_100);
  });

  it('takes a lead of hours at once when it starts', () => {
    const clock = manualClock(10 * HOUR);
    const cluster = new ClusterClock(clock, at(HOUR));
    cluster.onHeartbeat(nodeId(2), clock.wall());
    cluster.onHeartbeat(nodeId(3), clock.wall());
    cluster.adjust(3);
    expect(cluster.now()).toBe(10 * HOUR);
  });

  it('is not trusted before a majority was heard, so that nothing is stamped with it', () => {
    const cluster = new ClusterClock(manualClock(5 * HOUR), at(0));
    cluster.adjust(3);
    expect(cluster.trusted).toBe(false);
    cluster.onHeartbeat(nodeId(2), 5 * HOUR);
    cluster.adjust(3);
    expect(cluster.trusted).toBe(true);
  });

  it('is never behind a time that was applied here', () => {
    const clock = manualClock(HOUR);
    const cluster = new ClusterClock(clock, at(HOUR));
    cluster.advanceTo(at(HOUR + 500));
    expect(cluster.now()).toBe(HOUR + 500);
  });
});
