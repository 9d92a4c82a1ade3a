import { join } from 'node:path';
import type { Reply } from '../src/api/reply.js';
import { resultViews } from '../src/cli/exec/result-views.js';
import type { Step } from '../src/cli/exec/session.js';
import { databaseFlag, SessionCommand } from '../src/cli/exec/session-command.js';
import { runShell } from '../src/cli/exec/shell.js';
import { replyJson } from '../src/cli/reply-view.js';
import { rkvHome } from '../src/launcher/home.js';

export default class Shell extends SessionCommand<typeof Shell> {
  static override summary = 'Type Redis data commands at a prompt';
  static override description =
    'Has history, completion and argument hints, and keeps working through a failover. Type HELP ' +
    'for the commands. Ctrl-C cancels a command, and Ctrl-D exits. Without a terminal, this is "rkv exec -".';
  static override examples = ['<%= config.bin %> shell', '<%= config.bin %> shell --database 1'];
  static override flags = { database: databaseFlag };

  async run(): Promise<void> {
    if (!process.stdin.isTTY || !process.stdout.isTTY) return this.runStdin();
    const historyFile = join(rkvHome(), '.shell_history');
    await this.withSession((session) => {
      this.note('Type HELP for the commands, or Ctrl-D to exit.');
      return runShell({
        session,
        historyFile,
        print: (step, reply) => this.#printReply(step, reply),
      });
    });
  }

  #printReply(step: Step, reply: Reply): Promise<void> {
    const result = replyJson(reply);
    const views = resultViews(
      step.kind === 'data' ? step.spec.name : '',
      reply,
      this.byteStyle,
      true,
    );
    const text = (): string | Uint8Array => {
      if (result === null) return '(nil)';
      const shown = views.text!();
      return shown.length === 0 ? '(empty)' : shown;
    };
    // The prompt needs a line of its own, so there is no raw view.
    return this.print({ result }, { text });
  }
}
