/** Base class of `rkv exec` and `rkv shell`. */
import { type Command, Flags } from '@oclif/core';
import { MAX_USER_DATABASE } from '../../api/limits.js';
import { readChunks, STDIN } from '../../common/user-file.js';
import { DataCommand } from '../data-command.js';
import { printResults } from './line-output.js';
import { Script } from './script.js';
import { Session } from './session.js';

export const databaseFlag = Flags.integer({
  description: 'Database number',
  min: 0,
  max: MAX_USER_DATABASE,
  default: 0,
});

export abstract class SessionCommand<T extends typeof Command> extends DataCommand<T> {
  protected withSession(use: (session: Session) => Promise<void>): Promise<void> {
    const { database } = this.flags as { readonly database: number };
    return this.withClient((client) => use(new Session(client, database, this.hex)));
  }

  /** Runs the commands on stdin. The exit code is that of the first failure. */
  protected runStdin(): Promise<void> {
    return this.withSession((session) =>
      new Script(session, (results) => {
        const failure = results.find(({ error }) => error !== undefined)?.error;
        if (failure !== undefined && !process.exitCode) this.setExitCode(failure.exitCode);
        return printResults(results, this.format, this.byteStyle);
      }).run(readChunks(STDIN), 'stdin'),
    );
  }
}
