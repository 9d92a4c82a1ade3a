/** Runs the sessions in the documentation of search through redis-cli, and compares the output. */
import { execa } from 'execa';
import { describe, expect, it } from 'vitest';
import { read } from '../docs/pages.js';
import { canRun } from '../support/dependencies.js';
import { useNode } from './api/support.js';

describe.skipIf(!canRun('redis-cli', ['--version']))('the search guide', () => {
  const node = useNode();

  it('shows what its commands print', async () => {
    const blocks = read('docs/guide/search.md').matchAll(/```text\n(.*?)```/gs);
    const steps = [...blocks].flatMap(([, block = '']) => block.split(/^> /m).slice(1));
    expect(steps.length).toBeGreaterThan(10);
    for (const step of steps) {
      const [input = ''] = step.split('\n');
      const { stdout } = await execa({ input })`redis-cli -u redis://${node.redis} --no-raw`;
      // redis-cli adds the duration of a command that took half a second or more.
      expect(`${input}\n${stdout.replace(/\n\([\d.]+s\)$/, '')}\n`).toBe(step);
    }
  });
});
