/**
 * Compact formatters for logs and tests. The data-driven tests in test/raft/datadriven compare this
 * output literally.
 */
import type {
  ConfChange,
  ConfState,
  EntryId,
  EntryMeta,
  HardState,
  Message,
  ProgressStatus,
  ProposalResult,
  RaftStatus,
  ReadState,
  Ready,
  SoftState,
  TraceEvent,
} from './types.js';

/**
 * Formats an entry as `index/term`, followed by `!` for a no-op, `*` for a config entry, and
 * `:size` if it has a payload.
 */
export function describeEntry({ index, term, kind, size }: EntryMeta): string {
  const suffix = { normal: '', noop: '!', config: '*' }[kind];
  return `${index}/${term}${suffix}${size === 0 ? '' : `:${size}`}`;
}

/** Formats a list of entries, e.g. `[4/2! 5/2:12]`. */
export const describeEntries = (entries: readonly EntryMeta[]): string =>
  `[${entries.map(describeEntry).join(' ')}]`;

/** Formats a log position as `index/term`. */
export const describeEntryId = ({ index, term }: EntryId): string => `${index}/${term}`;

/** Formats a configuration, e.g. `(1 2 3) learners=(4)`, or `(1 2 4)&(1 2 3)` when joint. */
export function describeConfState(members: ConfState): string {
  const { voters, outgoing, learners, learnersNext, autoLeave } = members;
  let text = `(${voters.join(' ')})`;
  if (outgoing.length > 0) text += `&(${outgoing.join(' ')})`;
  if (learners.length > 0) text += ` learners=(${learners.join(' ')})`;
  if (learnersNext.length > 0) text += ` next=(${learnersNext.join(' ')})`;
  return autoLeave ? `${text} auto` : text;
}

/** Formats a configuration change, e.g. `add-voter 4, remove 1, auto`. */
export function describeConfChange(change: ConfChange): string {
  if (change.kind === 'leave') return 'leave';
  const steps = change.steps.map(({ op, replica }) => `${op} ${replica}`).join(', ');
  return change.autoLeave ? `${steps}, auto` : steps;
}

/** Formats a hard state, e.g. `t2 vote=1 commit=5`. */
export const describeHardState = ({ term, vote, commit }: HardState): string =>
  `t${term} vote=${vote ?? '-'} commit=${commit}`;

/** Formats a soft state, e.g. `follower t2 leader=1`. */
export const describeSoftState = ({ role, leader, term }: SoftState): string =>
  `${role} t${term} leader=${leader ?? '-'}`;

/** Formats a message as `kind from>to t<term>`, followed by its fields. */
export function describeMessage(message: Message): string {
  const { kind, from, to, term } = message;
  const body = describeBody(message);
  return `${kind} ${from}>${to} t${term}${body === '' ? '' : ` ${body}`}`;
}

function describeBody(message: Message): string {
  switch (message.kind) {
    case 'pre-vote':
      return `last=${message.lastIndex}/${message.lastTerm}${message.early ? ' early' : ''}`;
    case 'vote':
      return `last=${message.lastIndex}/${message.lastTerm}${message.forced ? ' forced' : ''}`;
    case 'pre-vote-reply':
    case 'vote-reply':
      return message.granted ? 'granted' : 'refused';
    case 'append': {
      const { prevIndex, prevTerm, entries, commit } = message;
      return (
        `prev=${prevIndex}/${prevTerm} ${describeEntries(entries)} commit=${commit}` +
        round(message.round)
      );
    }
    case 'append-reply': {
      const { result } = message;
      const body = result.ok
        ? `match=${result.match}`
        : `rejected=${result.rejected} hint=${result.hintIndex}/${result.hintTerm}`;
      return body + round(message.round);
    }
    case 'heartbeat':
      return `commit=${message.commit}${round(message.round)}`;
    case 'heartbeat-reply':
      return round(message.round).trimStart();
    case 'read-index':
      return `ctx=${message.context}`;
    case 'read-index-reply':
      return `ctx=${message.context} index=${message.index}`;
    case 'snapshot':
      return `${describeEntryId(message.lastCompacted)} ${describeConfState(message.members)}`;
    case 'quiesce':
      return `commit=${message.commit}`;
    case 'timeout-now':
      return '';
  }
}

const round = (number: number): string => (number === 0 ? '' : ` round=${number}`);

/** Formats a ReadIndex result, e.g. `ctx=1 index=5`. */
export const describeRead = (read: ReadState): string =>
  read.outcome === 'ok' ? `ctx=${read.context} index=${read.index}` : `ctx=${read.context} lost`;

/** Formats a proposal result as `ok index/term`, or the rejection reason. */
export const describeProposal = (proposal: ProposalResult): string =>
  proposal.ok ? `ok ${proposal.index}/${proposal.term}` : proposal.reason;

/** Formats a Ready as a header line followed by an indented line for each item. */
export function describeReady(ready: Ready): string {
  const lines = [`ready ${ready.number}${ready.mustSync ? ' sync' : ''}`];
  if (ready.softState !== null) lines.push(`  soft ${describeSoftState(ready.softState)}`);
  if (ready.hardState !== null) lines.push(`  hard ${describeHardState(ready.hardState)}`);
  if (ready.snapshot !== null) {
    const { lastCompacted, members, keepsAbove } = ready.snapshot;
    const suffix = keepsAbove ? ' keeps above' : '';
    lines.push(
      `  snapshot ${describeEntryId(lastCompacted)} ${describeConfState(members)}${suffix}`,
    );
  }
  if (ready.entries.length > 0) lines.push(`  entries ${describeEntries(ready.entries)}`);
  if (ready.committed !== null) {
    lines.push(`  committed ${ready.committed.from}..${ready.committed.to}`);
  }
  for (const read of ready.reads) lines.push(`  read ${describeRead(read)}`);
  for (const message of ready.messages) lines.push(`  now ${describeMessage(message)}`);
  for (const message of ready.messagesAfterPersist) {
    lines.push(`  after ${describeMessage(message)}`);
  }
  return lines.join('\n');
}

/** Formats a follower's progress, e.g. `2 voter replicate match=5`. */
export const describeProgress = ({ replica, role, state, match, active }: ProgressStatus): string =>
  `${replica} ${role} ${state} match=${match}${active ? '' : ' inactive'}`;

/** Formats a replica's status on one line, without follower progress. */
export function describeStatus(status: RaftStatus): string {
  const { role, term, leader, commit, applied, lastIndex, lastCompacted, members } = status;
  const quiesced = status.quiesced ? ' quiesced' : '';
  const transfer = status.transferTo === null ? '' : ` transfer>${status.transferTo}`;
  return (
    `${role} t${term} leader=${leader ?? '-'} log=${describeEntryId(lastCompacted)}..${lastIndex} ` +
    `commit=${commit} applied=${applied} ${describeConfState(members)}${quiesced}${transfer}`
  );
}

/** Formats a trace event on one line. */
export function describeTrace(event: TraceEvent): string {
  switch (event.kind) {
    case 'role':
      return `role ${event.role} t${event.term} at ${event.at}`;
    case 'vote': {
      const voteKind = event.isPreVote ? 'pre-vote' : 'vote';
      return `${voteKind} t${event.term} for ${event.candidate} ${event.granted ? 'granted' : 'refused'}`;
    }
    case 'conflict':
      return `conflict at ${event.index}: t${event.oldTerm} replaced by t${event.newTerm}`;
    case 'commit':
      return `commit ${event.index}/${event.term}`;
    case 'config':
      return `config at ${event.index}: ${describeConfState(event.members)}`;
    case 'snapshot':
      return `snapshot ${event.step} ${event.replica} at ${event.index}`;
    case 'transfer':
      return `transfer ${event.step} >${event.to}${event.reason === '' ? '' : `: ${event.reason}`}`;
    case 'quiesce':
      return `${event.role} ${event.quiesced ? 'quiesces' : 'wakes'}`;
    case 'step-down':
      return `steps down: ${event.reason}`;
    case 'campaign-refused':
      return `cannot campaign: ${event.reason}`;
    case 'ignored':
      return `ignored ${event.message} as ${event.role}: ${event.reason}`;
  }
}
