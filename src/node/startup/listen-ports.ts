/**
 * Checks and waits for a node's listen ports. A restarting node waits for a busy port, since the
 * holder is usually a short-lived outgoing connection. A first start fails immediately instead.
 */

import { isIP } from 'node:net';
import { retryFor } from '../../api/retry.js';
import { splitAddress, withPort } from '../../common/address.js';
import { sleep, systemClock } from '../../common/clock.js';
import { listenError, type RkvError } from '../../common/errors.js';
import { type Listener, listen, listenForClients } from '../../common/listener.js';
import type { Logger } from '../../common/logging/logger.js';
import { OFF } from '../../config/option-spec.js';
import type { Options } from '../../config/options.js';

const RETRY_INTERVAL_MS = 100;
const DNS_RETRY_INTERVAL_MS = 500;

const enabledListeners = (options: Options) =>
  [
    { name: 'peers', address: options.listenPeer },
    { name: 'gRPC', address: options.listenGrpc },
    { name: 'Redis', address: options.listenRedis },
    { name: 'HTTP', address: options.listenHttp },
    { name: 'Redis cluster', address: options.listenRedisCluster },
    { name: 'Sentinel', address: options.listenSentinel },
  ].filter(({ address }) => address !== OFF);

/**
 * Waits until the host names in the listen addresses resolve to this machine. The DNS record of a
 * new or moved host is often published only after its services have started.
 *
 * @throws {RkvError} `USAGE` if a name still cannot be bound when the wait is over.
 */
export async function waitForListenHosts(options: Options, waitMs: number, logger: Logger) {
  const deadline = systemClock.monotonic() + waitMs;
  for (const { name, address } of enabledListeners(options)) {
    const { host } = splitAddress(address);
    if (isIP(host) !== 0) continue;
    for (let tries = 0; ; tries++) {
      try {
        (await listen(withPort(address, 0), (socket) => socket.destroy())).close();
        break;
      } catch (error) {
        if (systemClock.monotonic() >= deadline) throw listenError(address, name, error);
        if (tries === 0)
          logger.warn({ host, waitMs }, 'waiting for a name to resolve to this host');
      }
      await sleep(systemClock, DNS_RETRY_INTERVAL_MS);
    }
  }
}

/** Calls `start`, retrying on `PORT_TAKEN` for up to `waitMs`. `start` must be repeatable. */
export async function startWhenPortsFree<T>(
  start: () => Promise<T>,
  options: Options,
  waitMs: number,
  logger: Logger,
): Promise<T> {
  if (waitMs === 0) return start();
  const isTaken = ({ code, message }: RkvError, failures: number): boolean => {
    if (code !== 'PORT_TAKEN') return false;
    if (failures === 1) logger.warn({ error: message, waitMs }, 'waiting for a port');
    return true;
  };
  // Fail before the expensive WAL replay. `start` reports a port that is taken after this check.
  return retryFor(waitMs, RETRY_INTERVAL_MS, isTaken, () =>
    checkPortsAvailable(options).then(start),
  );
}

/**
 * Checks that all listen addresses can be bound, and releases them again.
 *
 * A node does this before joining; otherwise the cluster would gain a member that never starts. If
 * a port is taken after the check, startup fails and the next start reuses the assigned ID.
 *
 * @throws {RkvError} `PORT_TAKEN`, or `USAGE` for an address that is not local.
 */
export async function checkPortsAvailable(options: Options): Promise<void> {
  const opened: Listener[] = [];
  try {
    // Hold all ports at once, to detect two listeners configured with the same one.
    for (const { name, address } of enabledListeners(options)) {
      const open = name === 'peers' ? listen : listenForClients;
      const listener = await open(address, (socket) => socket.destroy()).catch((error) => {
        throw listenError(address, name, error);
      });
      opened.push(listener);
    }
  } finally {
    for (const listener of opened) listener.close();
  }
}
