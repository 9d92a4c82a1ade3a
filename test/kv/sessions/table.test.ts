/** Memory use and eviction in the session table. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type DedupRecord,
  SessionTable,
  slotOfTime,
  timeOfSlot,
} from '../../../src/kv/sessions/table.js';
import { openShard } from '../../storage/store/helpers.js';
import { at, session } from '../driver.js';

const { shard } = await openShard();
const open = (): SessionTable =>
  new SessionTable(shard, 'owner', { sessions: 0, records: 0, bytes: 0 });
const recordAt = (firstAttemptAt: number): DedupRecord => ({
  bucket: 0,
  firstAttemptAt: at(firstAttemptAt),
  reply: null,
  saved: false,
  next: null,
});

const scheduledCount = ({ schedule }: SessionTable): number =>
  [...schedule.values()].reduce((count, slot) => count + slot.size, 0);

describe('the expiry schedule', () => {
  it('holds one entry per session, however long it is active', () => {
    const table = open();
    const clients = Array.from({ length: 20 }, (_, i) =>
      table.create(session(`client ${i}`), 1, at(0)),
    );
    for (let second = 1; second <= 600; second++) {
      for (const client of clients) {
        table.add(client, second, recordAt(second * 1_000));
        table.drop(client, second - 1);
      }
    }
    expect(scheduledCount(table)).toBe(clients.length);
  });

  it('evicts exactly what is older than the horizon', async () => {
    const step = fc.record({
      name: fc.constantFrom('a', 'b', 'c'),
      what: fc.constantFrom('record', 'record', 'mark', 'horizon'),
      ahead: fc.integer({ min: 0, max: 9_999 }),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const table = open();
        // The model: the unordered records and watermarks that keep sessions alive.
        let activity: { name: string; time: number; isRecord: boolean }[] = [];
        let horizon = at(0);
        for (const [sequence, { name, what: action, ahead }] of steps.entries()) {
          const time = at(horizon + ahead);
          if (action === 'horizon') {
            horizon = timeOfSlot(slotOfTime(time));
            table.dropOlder(horizon);
            activity = activity.filter((item) => item.time >= horizon);
          } else if (action === 'record') {
            table.add(table.get(name) ?? table.create(name, 0, at(0)), sequence, recordAt(time));
            activity.push({ name, time, isRecord: true });
          } else {
            const sender = table.get(name) ?? table.create(name, 0, at(0));
            sender.watermarkTime = at(Math.max(sender.watermarkTime, time));
            table.scheduleExpiry(sender, sender.watermarkTime);
            table.dropBelow(sender, sequence);
            activity = activity.filter((item) => item.name !== name || !item.isRecord);
            activity.push({ name, time, isRecord: false });
          }
          const sessions = new Set(activity.map((item) => item.name)).size;
          const records = activity.filter((item) => item.isRecord).length;
          expect(table.counts).toMatchObject({ sessions, records });
          expect(scheduledCount(table)).toBe(sessions);
        }
      }),
      { numRuns: 500 },
    );
  });
});
