/** The TLS flags of commands that connect to a cluster. */
import { Flags, type Interfaces } from '@oclif/core';
import type { TlsOptions } from '../client/types.js';
import { readPem } from '../common/tls.js';

const fileFlag = (description: string, env: string) =>
  Flags.string({ description, env, helpValue: 'FILE', helpGroup: 'TLS' });

export const tlsFlags = {
  tls: Flags.boolean({
    description: "Use TLS with Node.js's default CAs. Implied by the other TLS flags.",
    env: 'RKV_TLS',
    helpGroup: 'TLS',
  }),
  cacert: fileFlag('CA certificate that verifies the nodes', 'RKV_CACERT'),
  'client-cert': fileFlag('Client certificate, if the nodes require one', 'RKV_CLIENT_CERT'),
  'client-key': fileFlag('Private key of the client certificate', 'RKV_CLIENT_KEY'),
  'server-name': Flags.string({
    description: "Name to expect in the nodes' certificates instead of their hosts",
    env: 'RKV_SERVER_NAME',
    helpGroup: 'TLS',
  }),
};

export type TlsFlags = Partial<Interfaces.InferredFlags<typeof tlsFlags>>;

/** Reads the files that the flags name. Returns undefined for plaintext. Rejects with `USAGE`. */
export async function tlsFromFlags(
  flags: TlsFlags,
  defaults: TlsOptions | undefined,
): Promise<TlsOptions | undefined> {
  const { cacert, 'client-cert': cert, 'client-key': key, 'server-name': serverName } = flags;
  if (!(flags.tls || cacert || cert || key || serverName)) return defaults;
  return {
    ...defaults,
    ...(cacert && { ca: await readPem(cacert, '--cacert') }),
    ...(cert && { cert: await readPem(cert, '--client-cert') }),
    ...(key && { key: await readPem(key, '--client-key') }),
    ...(serverName && { serverName }),
  };
}
