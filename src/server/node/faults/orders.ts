/** What the launcher orders over the IPC channel, as nobody else can: faults, ways to new peers. */
import type { NodeId } from '../../../common/ids.js';
import type { ChildReport, ChildRequest } from '../../../config/launcher-ipc.js';
import { parseBootstrap } from '../../../config/membership.js';
import type { FaultBoard } from './board.js';

/** Takes orders from now on; each is answered with what the faults have met so far. */
export function takeOrders(board: FaultBoard, dialPeers: Map<NodeId, string>): void {
  process.on('message', (message: ChildRequest) => {
    if (message.kind === 'faults') board.set(message.faults);
    else if (message.kind === 'dial-peers') {
      for (const [peer, address] of parseBootstrap(message.list)) dialPeers.set(peer, address);
    } else return;
    const report: ChildReport = { kind: 'ack', requestId: message.requestId, hits: board.hits };
    process.send?.(report, undefined, undefined, () => undefined);
  });
}
