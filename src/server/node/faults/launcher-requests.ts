/** Requests that only the launcher can send, over IPC: set faults, and add peer proxy addresses. */
import type { NodeId } from '../../../common/ids.js';
import type { ChildReport, ChildRequest } from '../../../config/launcher-ipc.js';
import { parseBootstrap } from '../../../config/membership.js';
import type { FaultInjector } from './fault-injector.js';

/** Starts handling requests. Each is acknowledged with the current fault hit counts. */
export function handleLauncherRequests(
  injector: FaultInjector,
  dialPeers: Map<NodeId, string>,
): void {
  process.on('message', (message: ChildRequest) => {
    if (message.kind === 'faults') injector.set(message.faults);
    else if (message.kind === 'dial-peers') {
      for (const [peer, address] of parseBootstrap(message.list)) dialPeers.set(peer, address);
    } else return;
    const report: ChildReport = { kind: 'ack', requestId: message.requestId, hits: injector.hits };
    process.send?.(report, undefined, undefined, () => undefined);
  });
}
