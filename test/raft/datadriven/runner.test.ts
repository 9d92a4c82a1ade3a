/** Tests of the data-driven harness itself. */
import { describe, expect, it } from 'vitest';
import type { EntryMeta, Ready } from '../../../src/raft/types.js';
import { at, entries, id, term } from '../support/build.js';
import { runTranscript } from './runner.js';
import { SafetyChecker } from './safety-checker.js';
import { parseTranscript, renderTranscript } from './transcript.js';

const HEADER = '# why\n\n';
const run = (text: string): string[] => runTranscript(parseTranscript(HEADER + text));

describe('transcript parser', () => {
  it('round-trips a transcript', () => {
    const text = '# why\n# so\n\n# note\na 1 x=2\nb\n----\nsaid\nmore\n\nend\n----\nok\n';
    const transcript = parseTranscript(text);
    expect(renderTranscript(transcript, ['said\nmore', 'ok'])).toBe(text);
    expect(transcript.blocks[0]?.commands[0]).toMatchObject({
      name: 'a',
      args: ['1'],
      options: new Map([['x', '2']]),
    });
  });

  it('requires a description, and a command in each block', () => {
    expect(() => parseTranscript('end\n----\nok\n')).toThrow('description');
    expect(() => parseTranscript(`${HEADER}# only a comment\n`)).toThrow(
      'line 3: a block without a command',
    );
  });
});

describe('runner', () => {
  it('prints errors and continues', () => {
    const [added, ...rest] = run(
      'add-nodes 1 voters=1\n\nfly 1\n\nadd-nodes 2 voters=1 fast\n\nstate 7\n\ndrop\n\ncampaign x\n',
    );
    expect(added).toMatch(/^1 follower t0/);
    expect(rest).toEqual([
      "error: unknown command 'fly'",
      "error: unknown add-nodes option 'fast'",
      'error: there is no replica 7',
      'error: no matching message in flight',
      "error: 'x' is not a number",
    ]);
  });

  it('prints only the Ready count for a quiet command', () => {
    expect(run('add-nodes 1 voters=1\ncampaign 1\nquietly stabilize\nstatus 1\n')[0]).toMatch(
      /\(2 Readys\)\n1 leader t1/,
    );
  });
});

describe('SafetyChecker', () => {
  const EMPTY_READY = { softState: null, hardState: null } as unknown as Ready;
  const leads: Ready = {
    ...EMPTY_READY,
    softState: { role: 'leader', leader: id(1), term: term(2) },
  };
  const votes = (vote: number): Ready => ({
    ...EMPTY_READY,
    hardState: { term: term(2), vote: id(vote), commit: at(0) },
  });

  it('detects two leaders in a term', () => {
    const checker = new SafetyChecker();
    checker.onReady(id(1), leads);
    checker.onReady(id(1), leads);
    expect(() => checker.onReady(id(2), leads)).toThrow('1 and 2 both lead in term 2');
  });

  it('detects a changed vote', () => {
    const checker = new SafetyChecker();
    checker.onDurable(id(1), votes(2));
    expect(() => checker.onDurable(id(1), votes(3))).toThrow('1 in 2 votes twice');
  });

  it('detects different entries applied at one index', () => {
    const checker = new SafetyChecker();
    checker.onApplied(id(1), entries([1])[0] as EntryMeta);
    expect(() => checker.onApplied(id(2), entries([2])[0] as EntryMeta)).toThrow('2 applies 1/2');
  });
});
