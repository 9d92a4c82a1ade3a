/** Tests of the data-driven harness itself. */
import { describe, expect, it } from 'vitest';
import type { EntryMeta, Ready } from '../../../src/raft/types.js';
import { at, entries, id, term } from '../support/build.js';
import { Judge } from './judge.js';
import { playStory } from './runner.js';
import { parseStory, renderStory } from './script.js';

const WHY = '# why\n\n';
const play = (text: string): string[] => playStory(parseStory(WHY + text));

describe('transcript parser', () => {
  it('round-trips a transcript', () => {
    const text = '# why\n# so\n\n# note\na 1 x=2\nb\n----\nsaid\nmore\n\nend\n----\nok\n';
    const story = parseStory(text);
    expect(renderStory(story, ['said\nmore', 'ok'])).toBe(text);
    expect(story.blocks[0]?.commands[0]).toMatchObject({
      name: 'a',
      args: ['1'],
      options: new Map([['x', '2']]),
    });
  });

  it('requires a description, and a command in each block', () => {
    expect(() => parseStory('end\n----\nok\n')).toThrow('description');
    expect(() => parseStory(`${WHY}# only a comment\n`)).toThrow(
      'line 3: a block without a command',
    );
  });
});

describe('runner', () => {
  it('prints errors and continues', () => {
    const [added, ...rest] = play(
      'add-nodes 1 voters=1\n\nfly 1\n\nadd-nodes 2 voters=1 fast\n\nstate 7\n\nlose\n\ncampaign x\n',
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
    expect(play('add-nodes 1 voters=1\ncampaign 1\nquietly stabilize\nstatus 1\n')[0]).toMatch(
      /\(2 Readys\)\n1 leader t1/,
    );
  });
});

describe('SafetyChecker', () => {
  const NOTHING = { softState: null, hardState: null } as unknown as Ready;
  const leads: Ready = { ...NOTHING, softState: { role: 'leader', leader: id(1), term: term(2) } };
  const votes = (vote: number): Ready => ({
    ...NOTHING,
    hardState: { term: term(2), vote: id(vote), commit: at(0) },
  });

  it('detects two leaders in a term', () => {
    const judge = new Judge();
    judge.onReady(id(1), leads);
    judge.onReady(id(1), leads);
    expect(() => judge.onReady(id(2), leads)).toThrow('1 and 2 both lead in term 2');
  });

  it('detects a changed vote', () => {
    const judge = new Judge();
    judge.onDurable(id(1), votes(2));
    expect(() => judge.onDurable(id(1), votes(3))).toThrow('1 in 2 votes twice');
  });

  it('detects different entries applied at one index', () => {
    const judge = new Judge();
    judge.onApplied(id(1), entries([1])[0] as EntryMeta);
    expect(() => judge.onApplied(id(2), entries([2])[0] as EntryMeta)).toThrow('2 applies 1/2');
  });
});
