/** Commands that call a method of the `Raft` interface. */

import { describeProposal } from '../../../../src/raft/describe.js';
import type { ProposalResult, Raft } from '../../../../src/raft/types.js';
import type { ReplicaId } from '../../../../src/shard/ids.js';
import { change, index, number, targets } from '../args.js';
import type { InteractionEnv } from '../interaction-env.js';
import type { Command } from '../transcript.js';
import type { Handler, Handlers } from './handler.js';

/** Builds a handler that calls Raft on each target replica. */
const callRaft =
  (action: (raft: Raft, command: Command) => void): Handler =>
  (env, command) => {
    for (const id of targets(env, command)) env.replica(id).run((raft) => action(raft, command));
  };

/** Like `callRaft`, but prints the proposal result. */
const callAndPrint =
  (propose: (raft: Raft, command: Command, env: InteractionEnv) => ProposalResult): Handler =>
  (env, command) => {
    for (const id of targets(env, command)) {
      env.replica(id).run((raft) => {
        env.print(`${id} ${describeProposal(propose(raft, command, env))}`);
      });
    }
  };

const peerArg = ({ args }: Command): ReplicaId => number(args[1]) as ReplicaId;

/** `on` or `off`. */
function onOff({ args }: Command): boolean {
  if (args[1] !== 'on' && args[1] !== 'off') throw new Error('expected on or off');
  return args[1] === 'on';
}

export const RAFT_HANDLERS: Handlers = {
  campaign: callRaft((raft) => raft.campaign()),
  wake: callRaft((raft) => raft.wake()),

  /** `propose 1 5 5`: two entries of five bytes. */
  propose: callAndPrint((raft, { args }) => raft.propose(args.slice(1).map(number))),

  /** `propose-conf-change 1 add-voter:4 remove:1 auto`, `propose-conf-change 1 leave`. */
  'propose-conf-change': callAndPrint((raft, { args }, env) => {
    const confChange = change(args.slice(1));
    const proposal = raft.proposeConfChange(confChange, 9);
    if (proposal.ok) env.recordChange(proposal, confChange);
    return proposal;
  }),

  /** `transfer 1 3`: transfers leadership from 1 to 3. */
  transfer: callAndPrint((raft, command) => raft.transferLeader(peerArg(command))),

  /** `read-index 1 7`: the read with context 7. */
  'read-index': callRaft((raft, { args }) => raft.readIndex(number(args[1]))),

  'may-lead': callRaft((raft, command) => raft.setMayLead(onOff(command))),
  'connection-lost': callRaft((raft) => raft.connectionLost()),
  'leader-connected': callRaft((raft, command) => raft.setLeaderConnected(onOff(command))),
  'report-unreachable': callRaft((raft, command) => raft.reportUnreachable(peerArg(command))),
  'pause-appends': callRaft((raft, command) => raft.pauseAppends(peerArg(command))),
  'resume-appends': callRaft((raft, command) => raft.resumeAppends(peerArg(command))),

  /** `report-snapshot 1 3 installed`: tells 1 the outcome of its snapshot to 3. */
  'report-snapshot': callRaft((raft, command) => {
    const outcome = command.args[2];
    if (outcome !== 'installed' && outcome !== 'failed')
      throw new Error('expected installed or failed');
    raft.reportSnapshot(peerArg(command), outcome);
  }),

  /** `compact 1 5`: compacts the log of 1 up to index 5. */
  compact(env, command) {
    const to = index(command.args[1]);
    for (const id of targets(env, command)) {
      const replica = env.replica(id);
      replica.run((raft) => raft.compact(to));
      replica.disk.compact(to);
    }
  },
};
