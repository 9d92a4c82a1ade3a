/**
 * Clean rows that stay in memory because somebody has asked for them: until the run after the one
 * that asked has ended, and no shorter than a load waits that began before. So a load that reads
 * in slices finds the first one still there when the last one comes.
 */
import type { ElementRow } from './element-rows.js';
import type { HeadRow } from './rows.js';
import type { ShardRows } from './shard-rows.js';

/** Rows that were pinned first, or again, in one run. */
interface RunPins {
  run: number;
  heads: HeadRow[];
  elements: ElementRow[];
}

/**
 * After a long load the rows of many runs may go, and a single entry may have had hundreds of
 * thousands: so many go at a time, and the others in the turns that follow. Of very many it is a
 * part of them all, so that they become fewer however fast others come.
 */
const ROWS_PER_STEP = 2000;
const STEPS_AT_MOST = 32;

export class Pins {
  private readonly shard: ShardRows;
  private run = 2;
  /** What was pinned in this run or later stays. */
  private keptFrom = 1;
  private current: RunPins = { run: 2, heads: [], elements: [] };
  private earlier: RunPins[] = [];
  /** Rows of the earlier runs. */
  private waiting = 0;
  /** The next turn lets more of them go. */
  private releasing = false;
  /** A read has ended a run in this turn. */
  private readEnded = false;
  /** Loads that wait, by the run in which they began. */
  private readonly loads = new Set<{ readonly run: number }>();

  constructor(shard: ShardRows) {
    this.shard = shard;
  }

  isPinned(row: HeadRow | ElementRow): boolean {
    return row.pinned >= this.keptFrom;
  }

  pin(row: HeadRow): void {
    if (row.pinned === this.run) return;
    row.pinned = this.run;
    this.current.heads.push(row);
  }

  pinElement(row: ElementRow): void {
    if (row.pinned === this.run) return;
    row.pinned = this.run;
    this.current.elements.push(row);
  }

  /** All that is pinned from now on stays until the load has ended. */
  async during(load: () => Promise<void>): Promise<void> {
    const waiting = { run: this.run };
    this.loads.add(waiting);
    try {
      await load();
    } finally {
      this.loads.delete(waiting);
    }
  }

  /**
   * Pins outlive their run by one more: a read may have been answered by a load just before the run
   * of apply beside it ended. Many loads may end in one turn: the first of their reads to be
   * answered would else take the rows of the others away, and each of them load again.
   */
  endRun(after?: 'read'): void {
    if (after === 'read') {
      if (this.readEnded) return;
      this.readEnded = true;
      this.shard.context.clock.endOfTurn(() => {
        this.readEnded = false;
      });
    }
    const { current, earlier } = this;
    this.run++;
    this.keptFrom = this.run - 1;
    // The first one has waited longest.
    for (const { run } of this.loads) {
      this.keptFrom = Math.min(this.keptFrom, run);
      break;
    }
    if (current.heads.length === 0 && current.elements.length === 0) {
      current.run = this.run;
    } else {
      earlier.push(current);
      this.waiting += rowsOf(current);
      this.current = { run: this.run, heads: [], elements: [] };
    }
    this.releaseSome();
  }

  /** Rows of a bucket and those behind it are another's: no run of this one lets them go. */
  letGo(at: number): void {
    for (const pins of [this.current, ...this.earlier]) {
      pins.heads = pins.heads.filter(({ bucket }) => bucket < at);
      pins.elements = pins.elements.filter(({ collection }) => collection.bucket < at);
    }
    this.waiting = this.earlier.reduce((sum, pins) => sum + rowsOf(pins), 0);
  }

  private releaseSome(): void {
    let left = Math.max(ROWS_PER_STEP, Math.ceil(this.waiting / STEPS_AT_MOST));
    for (;;) {
      const oldest = this.earlier[0];
      if (oldest === undefined || oldest.run >= this.keptFrom) return;
      left -= this.release(oldest, left);
      if (rowsOf(oldest) > 0) break;
      this.earlier.shift();
    }
    if (this.releasing) return;
    this.releasing = true;
    this.shard.context.clock.endOfTurn(() => {
      this.releasing = false;
      this.releaseSome();
    });
  }

  /** Tells how many rows it went through. */
  private release({ heads, elements }: RunPins, most: number): number {
    const someHeads = heads.splice(-most, most);
    for (const row of someHeads) {
      if (row.dirtyIn === 0 && !this.isPinned(row)) this.shard.forget(row);
    }
    const left = most - someHeads.length;
    const someElements = elements.splice(-left, left);
    for (const row of someElements) {
      if (row.dirtyIn === 0 && !this.isPinned(row)) row.collection.forget(row);
    }
    const released = someHeads.length + someElements.length;
    this.waiting -= released;
    return released;
  }
}

const rowsOf = ({ heads, elements }: RunPins): number => heads.length + elements.length;
