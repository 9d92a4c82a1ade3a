import { expect, it } from 'vitest';
import { type Delay, deadlineAfter } from '../../../src/cluster/router/deadline.js';
import { monoMs } from '../../../src/common/time.js';

const REQUESTERS = [
  { hasLeft: false, isPatient: true },
  { hasLeft: true, isPatient: true },
  { hasLeft: false },
  undefined,
];

// The columns are a patient client, one that has left, one with a deadline, and the node itself.
it.each<[Delay, number[]]>([
  [{ reason: 'back-pressure', waitedMs: 300 }, [5300, 5000, 5000, 5000]],
  [{ reason: 'long-command', waitedMs: 300 }, [5300, 5300, 5300, 5300]],
  [{ reason: 'write-group', waitedMs: 300 }, [5300, 5300, 5300, 5300]],
  [{ reason: 'write-fence', now: monoMs(4900) }, [5900, 5900, 5000, 5000]],
  [{ reason: 'write-fence', now: monoMs(100) }, [5000, 5000, 5000, 5000]],
  [{ reason: 'repeated-read', now: monoMs(4900) }, [5900, 5900, 5900, 5900]],
  [{ reason: 'repeated-read', now: monoMs(100) }, [5000, 5000, 5000, 5000]],
])('moves a deadline of 5000 after %j to %j', (delay, expected) => {
  const deadline = monoMs(5000);
  const deadlines = REQUESTERS.map((requester) => deadlineAfter({ deadline, requester }, delay));
  expect(deadlines).toEqual(expected);
});
