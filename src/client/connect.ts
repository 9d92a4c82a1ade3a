import { findTlsError } from '../api/tls.js';
import { RkvError } from '../common/errors.js';
import { Client } from './client.js';
import { Dispatcher } from './dispatcher.js';
import type { ConnectOptions } from './types.js';

function validateEndpoint(endpoint: string): void {
  const match = /^(?:\[[0-9a-fA-F:]+\]|[^\s:]+):(\d{1,5})$/.exec(endpoint);
  const port = Number(match?.[1] ?? 0);
  if (port < 1 || port > 65_535) {
    throw new RkvError('USAGE', `endpoint '${endpoint}' is not host:port`);
  }
}

/**
 * Connects to a cluster, resolving as soon as one node responds.
 *
 * @example
 * const client = await connect({ endpoints: ['127.0.0.1:7410'] });
 * @throws {RkvError} `USAGE` for invalid options; `UNREACHABLE` if no endpoint responds in time;
 *   `UNAUTHENTICATED` if the user name or password is missing or wrong;
 *   `TLS_FAILED` if a certificate is rejected or only one side uses TLS.
 */
export async function connect(options: ConnectOptions): Promise<Client> {
  if (options.endpoints.length === 0)
    throw new RkvError('USAGE', 'at least one endpoint is required');
  for (const endpoint of options.endpoints) validateEndpoint(endpoint);
  const dispatcher = new Dispatcher(options);
  try {
    await (options.waitForReady ? dispatcher.connectWhenReady() : dispatcher.connect());
  } catch (error) {
    dispatcher.close();
    const isTlsFailure = error instanceof RkvError && findTlsError(error.message) !== null;
    throw isTlsFailure ? new RkvError('TLS_FAILED', error.message) : error;
  }
  return new Client(dispatcher, options);
}
