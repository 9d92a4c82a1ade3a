/** Interactive prompts. They are written to stderr, because stdout is reserved for results. */
import { createInterface } from 'node:readline';
import { RkvError } from '../common/errors.js';
import { escapeText } from '../common/escape.js';

const EXIT_INTERRUPTED = 130;

/** True if both stdin and stderr are terminals. */
export const canPrompt = (): boolean =>
  process.stdin.isTTY === true && process.stderr.isTTY === true;

/** Reads one line from the terminal. Ctrl-D returns an empty string; Ctrl-C exits with code 130. */
export function prompt(question: string, { secret = false } = {}): Promise<string> {
  return new Promise((resolve) => {
    // Without an output, readline edits the line but does not echo it.
    const terminal = createInterface({
      input: process.stdin,
      ...(secret ? { terminal: true } : { output: process.stderr }),
    });
    if (secret) process.stderr.write(question);
    const onClose = (): void => {
      process.stderr.write('\n');
      resolve('');
    };
    terminal.once('close', onClose);
    terminal.once('SIGINT', () => {
      process.stderr.write('\n');
      process.exit(EXIT_INTERRUPTED);
    });
    terminal.question(question, (input) => {
      terminal.off('close', onClose);
      terminal.close();
      if (secret) process.stderr.write('\n');
      resolve(secret ? input : input.trim());
    });
  });
}

/**
 * Asks the user to confirm a destructive step, and returns the answer. A script cannot be asked,
 * whatever it pipes in, so it must pass `flag`.
 *
 * @param consequence - What the step destroys, for the error message.
 * @throws {RkvError} `USAGE` if there is no terminal.
 */
export async function askToConfirm(
  question: string,
  { consequence, flag }: { readonly consequence: string; readonly flag: string },
): Promise<string> {
  if (canPrompt()) return prompt(escapeText(question, { keepLayout: true }));
  throw new RkvError('USAGE', `${consequence}, and there is no terminal to ask on`, {
    hint: `confirm it with ${flag}`,
  });
}
