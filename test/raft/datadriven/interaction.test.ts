/**
 * Data-driven interaction tests, modeled on those of etcd-io/raft. Regenerate the expected output
 * with `REWRITE=1 npx vitest run test/raft/datadriven` and review the diff.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { runTranscript } from './runner.js';
import { parseTranscript, renderTranscript } from './transcript.js';

const HERE = import.meta.dirname;
const transcripts = readdirSync(HERE, { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.txt'))
  .sort();

describe('interaction', () => {
  it.each(transcripts)('%s', (path) => {
    const file = join(HERE, path);
    const text = readFileSync(file, 'utf8');
    const transcript = parseTranscript(text);
    const outputs = runTranscript(transcript);
    const actual = renderTranscript(transcript, outputs);
    if (process.env.REWRITE === '1') writeFileSync(file, actual);
    else expect(actual).toBe(text);
    expect(transcript.blocks.at(-1)?.commands.map(({ name }) => name)).toEqual(['end']);
    const unexpectedErrors = transcript.blocks.filter(({ comments }, i) => {
      const errorExpected = comments.some((line) => line.includes('cannot'));
      return outputs[i]?.includes('error: ') && !errorExpected;
    });
    expect(
      unexpectedErrors.map(
        ({ line }) =>
          `line ${line}: unexpected error (an expected one needs "cannot" in its comment)`,
      ),
    ).toEqual([]);
  });
});
