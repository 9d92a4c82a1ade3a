/** Prints the results of `rkv exec -`: one for each command, so that they can be counted off. */
import type { ByteStyle } from '../bytes.js';
import { type OutputFormat, printToStderr, render, writeJson, writeStdout } from '../output.js';
import { replyJson } from '../reply-view.js';
import { errorLine, errorObject } from '../report-error.js';
import { resultViews } from './result-views.js';
import { atLine, type LineResult } from './script.js';

const NEWLINE = Buffer.from('\n');

const toObject = ({ line, reply, error }: LineResult): object => ({
  line,
  ...(reply !== undefined && { result: replyJson(reply) }),
  ...(error && errorObject(error)),
});

/** A failure, nil or an empty list gives an empty line. Errors are in the JSON and YAML, or else on stderr. */
export async function printResults(
  results: readonly LineResult[],
  format: OutputFormat | undefined,
  style: ByteStyle,
): Promise<void> {
  if (format === 'json')
    return writeJson(results.map((result) => `${JSON.stringify(toObject(result))}\n`).join(''));
  const isTerminal = process.stdout.isTTY === true;
  const chunks: Uint8Array[] = [];
  for (const result of results) {
    const { line, step, reply = null, error } = result;
    if (format === 'yaml') {
      chunks.push(Buffer.from(`---\n${await render(toObject(result), {}, format, isTerminal)}`));
      continue;
    }
    if (error !== undefined) {
      await writeStdout(Buffer.concat(chunks.splice(0)));
      printToStderr(errorLine(atLine(`line ${line}`, error)));
    }
    const views = resultViews(step.kind === 'data' ? step.spec.name : '', reply, style, isTerminal);
    const text = Buffer.from(await render(null, views, format, isTerminal));
    const isValue = format === 'raw' && reply instanceof Uint8Array;
    chunks.push(text);
    if (isValue || text.at(-1) !== NEWLINE[0]) chunks.push(NEWLINE);
  }
  await writeStdout(Buffer.concat(chunks));
}
