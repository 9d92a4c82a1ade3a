/** Output and errors of `command list` and `command cancel`. */
import type { Command } from '@oclif/core';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { parse } from 'yaml';
import CommandCancel from '../../commands/command/cancel.js';
import CommandList from '../../commands/command/list.js';
import { type FakeNode, startFakeNode } from '../client/support/fake-node.js';
import { request, script } from '../cluster/txn/long/fake-long-commands.js';
import { runCommand } from './support/run.js';

let node: FakeNode;
const run = (command: typeof Command, ...argv: string[]) =>
  runCommand(command, ['--endpoints', node.address, ...argv]);

beforeEach(async () => {
  node = await startFakeNode();
  const { start, clock, down } = node.longCommands;
  const progress = { phase: 'committing', lockedKeys: 2, stagedChunks: 40, appliedChunks: 7 };
  Object.assign(start(request('copy', '\xff', 'to'), { node: 2 }), progress);
  clock.advance(60_000);
  start(script(), { user: 'ann' });
  clock.advance(1500);
  down.add(3);
});

afterEach(() => node.close());

it('lists commands as JSON', async () => {
  expect((await run(CommandList, '--json')).stdout).toMatchInlineSnapshot(`
    "{"commands":[{"id":"2-1","node":2,"name":"copy","keyBase64":"/w==","user":"default","script":null,"phase":"committing","ageMs":61500,"lockedKeys":2,"stagedChunks":40,"appliedChunks":7},{"id":"1-1","node":1,"name":"eval","key":"k","user":"ann","script":"694a5fe1ddb97a4c6a1bf299d9537c7d3d0f84e7","phase":"running","ageMs":1500,"lockedKeys":0,"stagedChunks":0,"appliedChunks":0}],"omitted":0,"unreachable":[3]}
    "
  `);
});

it('lists commands as a table, and warns about an unreachable node', async () => {
  const { stdout, stderr } = await run(CommandList, '-o', 'table');
  expect(stdout).toMatchInlineSnapshot(`
    "ID   NODE  COMMAND  KEY          USER     SCRIPT    PHASE       AGE   LOCKS  STAGED  APPLIED
    2-1  2     copy     base64 /w==  default  -         committing  1m1s  2      40      7
    1-1  1     eval     k            ann      694a5fe1  running     1s    0      0       0
    "
  `);
  expect(stderr).toBe('warning: node 3 did not respond, so its commands are not listed\n');
});

it.each(['json', 'yaml'])(
  'warns on stderr with -o %s, and keeps stdout parsable',
  async (format) => {
    const { stdout, stderr } = await run(CommandList, '-o', format);
    expect(parse(stdout)).toMatchObject({ unreachable: [3] });
    expect(JSON.parse(stderr)).toEqual({
      warning: { code: null, message: 'node 3 did not respond, so its commands are not listed' },
    });
  },
);

it('prints the command that it canceled', async () => {
  const { stdout, code } = await run(CommandCancel, '1-1');
  expect(JSON.parse(stdout)).toMatchObject({ command: { id: '1-1', name: 'eval' } });
  expect(code).toBe(0);
});

it.each([
  ['1-9', 1, 'there is no command 1-9'],
  ['17', 2, 'has the form 2-17'],
  ['3-1', 5, 'node 3 is unreachable'],
  ['2-1', 7, 'too late'],
])('cancel %s exits with %i', async (id, code, message) => {
  expect(await run(CommandCancel, id)).toEqual({
    code,
    stdout: '',
    stderr: expect.stringContaining(message),
  });
});
