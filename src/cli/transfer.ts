/** What the commands that move a whole data set share. */
import { TERMINATION_SIGNALS } from '../common/signals.js';
import { durationFlag } from './client-command.js';

/** Longer than for other commands, so that a transfer outlasts a failover. */
export const transferTimeoutFlag = durationFlag({
  description: 'How long to wait for an unavailable node or shard',
  default: 30_000,
  defaultHelp: async () => '30s',
  helpGroup: 'CLUSTER',
});

export const count = (value: number, noun: string): string =>
  `${value.toLocaleString('en-US')} ${noun}${value === 1 ? '' : 's'}`;

/** Prints `message` on a termination signal. Unlike the default action, also runs exit handlers. */
export function exitOnSignal(message: string): void {
  for (const [signal, code] of Object.entries(TERMINATION_SIGNALS))
    process.once(signal, () => process.stderr.write(`\n${message}\n`, () => process.exit(code)));
}
