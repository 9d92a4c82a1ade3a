/** The specs of all implemented RESP commands. */

import type { RespSpec } from '../registry.js';
import { ACL_SPECS } from './acl.js';
import { CLIENT_SPECS } from './client.js';
import { CLUSTER_SPECS } from './cluster.js';
import { COMMAND_SPECS } from './command.js';
import { CONNECTION_SPECS } from './connection.js';
import { withDataCommands } from './data.js';
import { DEBUG_SPECS } from './debug.js';
import { INFO_SPECS } from './info.js';
import { KEYSPACE_SPECS } from './keyspace.js';
import { MEMORY_SPECS } from './memory.js';
import { PUBSUB_SPECS } from './pubsub.js';
import { SERVER_SPECS } from './server.js';
import { SLOW_SPECS } from './slowlog.js';
import { TRANSACTION_SPECS } from './transactions.js';

export const RESP_SPECS: readonly RespSpec[] = withDataCommands([
  ...CONNECTION_SPECS,
  ...ACL_SPECS,
  ...COMMAND_SPECS,
  ...CLIENT_SPECS,
  ...CLUSTER_SPECS,
  ...INFO_SPECS,
  ...SERVER_SPECS,
  ...SLOW_SPECS,
  ...MEMORY_SPECS,
  ...DEBUG_SPECS,
  ...TRANSACTION_SPECS,
  ...KEYSPACE_SPECS,
  ...PUBSUB_SPECS,
]);
