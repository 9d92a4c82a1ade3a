import { readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll } from 'vitest';
import { createCa, issueCertificate } from '../../src/launcher/certificates.js';

/** Expired certificates rely on the backdating of a day. */
const EXPIRED_DAYS = -0.5;

/**
 * Creates two CAs for a suite. The first signs `node`, `renewed`, `expired`, `client` and
 * `rkv-node`, a client certificate that has the peer name. The second signs `foreign/node`.
 */
export function useCertificates() {
  let dir = '';
  const path = (name: string) => join(dir, name);
  const read = (name: string) => readFileSync(path(name), 'utf8');

  beforeAll(async () => {
    dir = await mkdtemp(join(tmpdir(), 'rkv-certs-'));
    for (const caDir of [dir, path('foreign')]) {
      await createCa({ dir: caDir, days: 30 });
      await issueCertificate({
        dir: caDir,
        kind: 'node',
        name: 'node',
        days: 10,
        hosts: ['*.db.test'],
      });
    }
    await issueCertificate({ dir, kind: 'node', name: 'renewed', days: 100 });
    await issueCertificate({ dir, kind: 'node', name: 'expired', days: EXPIRED_DAYS });
    await issueCertificate({ dir, kind: 'client', name: 'client', days: 10 });
    await issueCertificate({ dir, kind: 'client', name: 'rkv-node', days: 10 });
  });
  afterAll(() => rm(dir, { recursive: true }));

  return {
    path,
    read,
    /** Options for node:tls that trust the first CA and present `name`, if given. */
    pem: (name?: string) => ({
      ca: read('ca.crt'),
      ...(name && { cert: read(`${name}.crt`), key: read(`${name}.key`) }),
    }),
    nodeOptions: (name: string) => ({
      tlsCaFile: path('ca.crt'),
      tlsCertFile: path(`${name}.crt`),
      tlsKeyFile: path(`${name}.key`),
    }),
  };
}
