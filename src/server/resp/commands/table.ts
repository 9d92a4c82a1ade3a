/** The specs of all implemented RESP commands. */

import type { RespSpec } from '../registry.js';
import { BIT_SPECS } from './bits.js';
import { CLIENT_SPECS } from './client.js';
import { CLUSTER_SPECS } from './cluster.js';
import { COMMAND_SPECS } from './command.js';
import { CONNECTION_SPECS } from './connection.js';
import { DEBUG_SPECS } from './debug.js';
import { HASH_EXPIRY_SPECS } from './hash-expiry.js';
import { HASH_SPECS } from './hashes.js';
import { HYPERLOGLOG_SPECS } from './hyperloglog.js';
import { INFO_SPECS } from './info.js';
import { KEY_SPECS } from './keys.js';
import { KEYSPACE_SPECS } from './keyspace.js';
import { MEMORY_SPECS } from './memory.js';
import { SERVER_SPECS } from './server.js';
import { SLOW_SPECS } from './slowlog.js';
import { STRING_SPECS } from './strings.js';
import { TRANSACTION_SPECS } from './transactions.js';
import { VALUE_SPECS } from './values.js';

export const RESP_SPECS: readonly RespSpec[] = [
  ...CONNECTION_SPECS,
  ...COMMAND_SPECS,
  ...CLIENT_SPECS,
  ...CLUSTER_SPECS,
  ...INFO_SPECS,
  ...SERVER_SPECS,
  ...SLOW_SPECS,
  ...MEMORY_SPECS,
  ...DEBUG_SPECS,
  ...TRANSACTION_SPECS,
  ...STRING_SPECS,
  ...KEY_SPECS,
  ...KEYSPACE_SPECS,
  ...BIT_SPECS,
  ...HYPERLOGLOG_SPECS,
  ...VALUE_SPECS,
  ...HASH_SPECS,
  ...HASH_EXPIRY_SPECS,
];
