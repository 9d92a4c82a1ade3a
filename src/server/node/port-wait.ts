/**
 * How a node comes back when another process has got one of its ports meanwhile: it waits, for who
 * has it is mostly an outgoing connection. A first start does not, so that its user hears at once.
 */
import { sleep, systemClock } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { Logger } from '../../common/logging/logger.js';
import type { Options } from '../../config/options.js';
import { mustHavePorts } from './join/doors.js';

const PAUSE_MS = 100;

export interface PortWait {
  readonly options: Options;
  /** How long at most; 0: not at all. */
  readonly waitMs: number;
  readonly logger: Logger;
}

/** As `start`, which may be repeated; rejects with PORT_TAKEN when the time is over. */
export async function startWithPorts<T>(start: () => Promise<T>, wait: PortWait): Promise<T> {
  const { options, waitMs, logger } = wait;
  if (waitMs === 0) return start();
  const until = systemClock.monotonic() + waitMs;
  for (let tries = 0; ; tries++) {
    try {
      // Before the log is read and peers are met; what is lost after this look, `start` tells.
      await mustHavePorts(options);
      return await start();
    } catch (thrown) {
      const isTaken = thrown instanceof RkvError && thrown.code === 'PORT_TAKEN';
      if (!isTaken || systemClock.monotonic() >= until) throw thrown;
      if (tries === 0) logger.warn({ error: thrown.message, waitMs }, 'waiting for a port');
    }
    await sleep(systemClock, PAUSE_MS);
  }
}
