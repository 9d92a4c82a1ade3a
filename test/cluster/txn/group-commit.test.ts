import { expect, it } from 'vitest';
import { groupableCommands } from '../../../src/cluster/txn/group-commit.js';
import type { MonoMs } from '../../../src/common/ids.js';
import { type Command, LINEARIZABLE } from '../../../src/common/request.js';
import { encodeExec } from '../../../src/kv/commands/transaction.js';
import { command } from '../../kv/support/memory-keyspace.js';

const isGroupable = (...commands: Command[]): boolean =>
  groupableCommands({
    command: encodeExec({ watched: [], commands }, 0),
    requestId: null,
    read: LINEARIZABLE,
    deadline: 0 as MonoMs,
  }) !== null;

it.each(['publish', 'spublish'])('keeps a transaction with %s out of groups', (name) => {
  expect(isGroupable(command('incr', 'a'))).toBe(true);
  expect(isGroupable(command('incr', 'a'), command(name, 'channel', 'message'))).toBe(false);
});
