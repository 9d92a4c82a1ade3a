/**
 * Detects a dead connection by its lack of progress. A ping's timeout cannot, because on a narrow
 * link the reply waits behind megabytes of data.
 *
 * @see docs/internals/raft.md#the-control-connection
 */
import type { Socket } from 'node:net';
import type { Clock } from '../../common/clock.js';
import type { TransportLimits } from './options.js';

/** The interval of the checks, and of the pings whose replies are an idle connection's progress. */
export const progressIntervalMs = ({ keepaliveMs }: TransportLimits): number => keepaliveMs / 3;

/**
 * Calls `onStall` and destroys the socket once a ping's reply is `keepaliveTimeoutMs` overdue and no
 * other byte has arrived either. Ends when the socket closes.
 */
export function destroyOnStall(
  socket: Pick<Socket, 'bytesRead' | 'destroyed' | 'destroy'>,
  limits: TransportLimits,
  clock: Clock,
  onStall: () => void,
): void {
  const intervalMs = progressIntervalMs(limits);
  let { bytesRead } = socket;
  // Counts checks instead of time, because a blocked event loop runs timers before it reads.
  let silentChecks = 0;
  const check = (): void => {
    if (socket.destroyed) return;
    silentChecks = socket.bytesRead === bytesRead ? silentChecks + 1 : 0;
    bytesRead = socket.bytesRead;
    if (silentChecks > Math.round(limits.keepaliveTimeoutMs / intervalMs)) {
      onStall();
      socket.destroy();
    } else clock.after(intervalMs, check, { unref: true });
  };
  clock.after(intervalMs, check, { unref: true });
}
