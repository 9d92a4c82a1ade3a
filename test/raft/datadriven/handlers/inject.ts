/**
 * `inject append 1>2 t4 prev=11/1 [12/2! 13/4] commit=12` queues an arbitrary message, in the
 * output syntax. Use it for valid messages that are hard to provoke.
 */

import type { EntryMeta, Message } from '../../../../src/raft/types.js';
import type { LogIndex, ReplicaId, Term } from '../../../../src/shard/ids.js';
import { index, lastCompacted, number } from '../args.js';
import type { Command } from '../transcript.js';
import type { Handlers } from './handler.js';

function entry(text: string): EntryMeta {
  const parts = /^(\d+)\/(\d+)([!*]?)(?::(\d+))?$/.exec(text);
  if (parts === null) throw new Error(`invalid entry '${text}'`);
  const [, at, term, suffix, size] = parts;
  return {
    index: index(at),
    term: number(term) as Term,
    kind: suffix === '!' ? 'noop' : suffix === '*' ? 'config' : 'normal',
    size: number(size ?? '0'),
  };
}

function parse({ args, options }: Command): Message {
  const [kind, route = '', term = '', ...list] = args;
  const [from, to] = route.split('>').map((part) => number(part) as ReplicaId);
  if (from === undefined || to === undefined) throw new Error(`expected from>to, got '${route}'`);
  const addressed = { from, to, term: number(term.replace('t', '')) as Term };
  if (kind === 'read-index-reply') {
    const context = number(options.get('ctx'));
    return { ...addressed, kind, context, index: index(options.get('index')) };
  }
  const commit = index(options.get('commit'));
  const round = number(options.get('round') ?? '0');
  if (kind === 'heartbeat') return { ...addressed, kind, commit, round };
  if (kind === 'quiesce') return { ...addressed, kind, commit };
  if (kind !== 'append') throw new Error(`cannot inject a '${kind}' message`);
  const prev = lastCompacted(options.get('prev'));
  const texts = list.join(' ').replace(/[[\]]/g, '').split(' ');
  const entries = texts.filter((text) => text !== '').map(entry);
  const first = entries[0];
  if (first !== undefined && first.index !== ((prev.index + 1) as LogIndex)) {
    throw new Error('entries must follow prev');
  }
  return {
    ...addressed,
    kind,
    prevIndex: prev.index,
    prevTerm: prev.term,
    entries,
    commit,
    round,
  };
}

export const INJECT_HANDLERS: Handlers = {
  inject(env, command) {
    env.inFlight.push(parse(command));
  },
};
