/** The certificates, peer secret and admin password of a local cluster, for its nodes and its clients. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readPem } from '../api/tls.js';
import type { ConnectOptions, TlsOptions } from '../client/types.js';
import { replaceFile } from '../common/atomic-file.js';
import { RkvError } from '../common/errors.js';
import type { Options } from '../config/options.js';
import { readPasswordFile } from '../config/password-file.js';
import { clusterDir } from './home.js';
import type { ClusterRecord } from './record.js';

const CERTS_DIR = 'certs';
const CA_DAYS = 3650;
const NODE_DAYS = 365;

/** The files that a client of a local cluster needs. */
export interface ClientFiles {
  readonly caFile?: string;
  readonly certFile?: string;
  readonly keyFile?: string;
  /** Holds the password of the user `admin`. */
  readonly passwordFile?: string;
}

/** Credentials from the user, which override the cluster's password file. */
export type Login = Pick<ConnectOptions, 'user' | 'password'>;

/** Options for `connect`. Empty for a cluster without TLS and authentication. */
export interface ClientSecurity {
  readonly tls?: TlsOptions;
  readonly user?: string;
  readonly password?: string;
}

const generatedFiles = (dir: string) => ({
  tlsCaFile: join(dir, CERTS_DIR, 'ca.crt'),
  tlsCertFile: join(dir, CERTS_DIR, 'node.crt'),
  tlsKeyFile: join(dir, CERTS_DIR, 'node.key'),
  adminPasswordFile: join(dir, 'admin-password'),
});

const peerSecretFile = (home: string, name: string): string =>
  join(clusterDir(home, name), 'peer-secret');

const randomHex = (bytes: number): string =>
  Buffer.from(crypto.getRandomValues(new Uint8Array(bytes))).toString('hex');

/** The options of every node. Generated paths are not recorded, since the directory may move. */
export const nodeOptions = (home: string, record: ClusterRecord): Partial<Options> => ({
  ...(record.secure
    ? generatedFiles(clusterDir(home, record.name))
    : { peerSecretFile: peerSecretFile(home, record.name) }),
  ...record.options,
});

/** Creates the files in `nodeOptions` that are missing, which an existing cluster's secret may be too. */
export async function prepareCredentials(home: string, record: ClusterRecord): Promise<void> {
  if (record.secure) return prepareSecureCluster(home, record.name);
  const path = peerSecretFile(home, record.name);
  if (!existsSync(path)) await replaceFile(path, `${randomHex(32)}\n`);
}

/** Creates the CA and the password if they are missing, and renews the nodes' certificate. */
async function prepareSecureCluster(home: string, name: string): Promise<void> {
  const { createCa, issueCertificate } = await import('./certificates.js');
  const { tlsCaFile, adminPasswordFile } = generatedFiles(clusterDir(home, name));
  const dir = join(clusterDir(home, name), CERTS_DIR);
  if (!existsSync(tlsCaFile)) await createCa({ dir, days: CA_DAYS, force: true });
  await issueCertificate({ dir, kind: 'node', name: 'node', days: NODE_DAYS, force: true });
  if (existsSync(adminPasswordFile)) return;
  await replaceFile(adminPasswordFile, `${randomHex(16)}\n`);
}

export function clientFiles(home: string, record: ClusterRecord): ClientFiles {
  const options = nodeOptions(home, record);
  const { tlsCaFile: caFile, tlsCertFile: certFile, tlsKeyFile: keyFile } = options;
  return {
    ...(caFile && { caFile }),
    ...(options.tlsClientAuth && certFile && keyFile && { certFile, keyFile }),
    ...(options.adminPasswordFile && { passwordFile: options.adminPasswordFile }),
  };
}

/** Rejects with `CONFLICT` if a file cannot be read. */
export async function readClientFiles(
  files: ClientFiles,
  { user, password }: Login = {},
): Promise<ClientSecurity> {
  const { caFile, certFile, keyFile, passwordFile } = files;
  const unusable = (cause: Error): never => {
    throw new RkvError('CONFLICT', `a file of the local cluster is unusable: ${cause.message}`, {
      cause,
    });
  };
  const read = (path: string) => readPem(path, 'TLS').catch(unusable);
  const identity = certFile && keyFile && { cert: await read(certFile), key: await read(keyFile) };
  return {
    ...(caFile && { tls: { ca: await read(caFile), ...identity } }),
    ...(passwordFile && { password: await readPasswordFile(passwordFile).catch(unusable) }),
    ...(user && { user }),
    ...(password && { password }),
  };
}
