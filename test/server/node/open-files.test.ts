/** The connection limit leaves enough file descriptors for the WAL and the store. */
import { expect, it } from 'vitest';
import { silentLogger } from '../../../src/common/logging/logger.js';
import { defaultOptions } from '../../../src/config/options.js';
import { capConnectionsToFileLimit } from '../../../src/server/node/open-files.js';

it.each([
  [null, 10_000],
  [1_048_576, 10_000],
  [1024, 222],
  [100, 1],
])('a file limit of %s allows %s connections per server', async (limit, connections) => {
  const lines: string[] = [];
  const logger = { ...silentLogger, warn: (_: object, line: string) => void lines.push(line) };
  const options = await capConnectionsToFileLimit(defaultOptions(), logger, Promise.resolve(limit));
  expect(options.maxConnections).toBe(connections);
  expect(lines).toHaveLength(connections === 10_000 ? 0 : 1);
});
