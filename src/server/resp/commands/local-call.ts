/** What a command that this node answers by itself is given (`LocalRow.handle`). */

import type { RoutedResponse } from '../../../cluster/router/types.js';
import type { Command } from '../../../common/request.js';
import type { Client } from '../client.js';
import type { RespContext } from '../context.js';
import type { Args, ReplyOut } from './row.js';

/** The argument of a local command's handler. */
export interface LocalCall {
  readonly args: Args;
  readonly client: Client;
  readonly context: RespContext;
  /** Receives the reply. Inside MULTI, this becomes one element of the EXEC reply. */
  readonly out: ReplyOut;
  /** Routes an internal command with the server's request timeout. */
  execute(command: Command): Promise<RoutedResponse>;
}
