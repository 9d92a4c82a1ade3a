import { createPrivateKey, X509Certificate } from 'node:crypto';
import { chmod, copyFile, rm, writeFile } from 'node:fs/promises';
import { expect, it, vi } from 'vitest';
import { silentLogger } from '../../../src/common/logging/logger.js';
import { defaultOptions, type Options } from '../../../src/config/options.js';
import { CertificateStore } from '../../../src/server/tls/certificate-store.js';
import { useCertificates } from '../../support/certificates.js';
import { manualClock } from '../../support/manual-clock.js';
import { needsUnix } from '../../support/platform.js';

const { path, read, nodeOptions } = useCertificates();
const expiryOf = (name: string) => Date.parse(new X509Certificate(read(`${name}.crt`)).validTo);

async function open(name: string, overrides: Partial<Options> = {}) {
  const warn = vi.fn();
  const options = defaultOptions({ ...nodeOptions(name), ...overrides });
  const store = await CertificateStore.open(options, manualClock(), { ...silentLogger, warn });
  return { store, warn };
}

async function install(name: string): Promise<void> {
  for (const type of ['crt', 'key']) await copyFile(path(`${name}.${type}`), path(`live.${type}`));
}

it.each([
  ['expired', 'has expired'],
  ['foreign/node', 'not signed by a trusted CA'],
  ['rkv-node', 'wrong key usage'],
  ['missing', 'cannot read'],
])('refuses to start with %s', async (name, cause) => {
  await expect(open(name)).rejects.toMatchObject({
    code: 'USAGE',
    message: expect.stringContaining(cause),
  });
});

it.each<[string, (pem: string) => string]>([
  ['a BOM and CRLF', (pem) => `\ufeff${pem.replaceAll('\n', '\r\n')}`],
  ['CR', (pem) => pem.replaceAll('\n', '\r')],
  ['indentation', (pem) => pem.replace(/^/gm, '    ')],
])('reads files with %s', async (_, save) => {
  for (const type of ['crt', 'key'])
    await writeFile(path(`saved.${type}`), save(read(`node.${type}`)));
  expect((await open('saved')).store.current.expiresAt).toBe(expiryOf('node'));
});

it.each(['pkcs8', 'sec1'] as const)('says that a %s key is encrypted', async (type) => {
  const encoding = { type, format: 'pem', cipher: 'aes-256-cbc', passphrase: 'secret' } as const;
  await writeFile(
    path('locked.key'),
    read('node.crt') + createPrivateKey(read('node.key')).export(encoding),
  );
  await expect(open('node', { tlsKeyFile: path('locked.key') })).rejects.toThrow('is encrypted');
});

it('requires a peer name as a DNS name or common name, without expanding wildcards', async () => {
  await open('node', { tlsPeerNames: 'other, node' });
  await open('node', { tlsPeerNames: '*.db.test' });
  await open('node', { tlsPeerNames: '.db.test' });
  await expect(open('node', { tlsPeerNames: 'a.db.test' })).rejects.toThrow('tlsPeerNames');
});

it.each([
  ['does not match the key', () => copyFile(path('renewed.key'), path('live.key'))],
  ['not a complete PEM file', () => writeFile(path('live.crt'), read('renewed.crt').slice(0, 200))],
  ['cannot read', () => rm(path('live.crt'))],
  ['has expired', () => install('expired')],
  ['not signed by a trusted CA', () => install('foreign/node')],
])('keeps the old certificate until the files are valid again: %s', async (cause, damage) => {
  await install('node');
  const { store, warn } = await open('live');
  await damage();
  await store.reload();
  await store.reload();
  expect(store.reloadError).toContain(cause);
  expect(store.current.expiresAt).toBe(expiryOf('node'));
  expect(warn).toHaveBeenCalledOnce();

  await install('renewed');
  await store.reload();
  expect(store.reloadError).toBeNull();
  // The CA expires before the renewed certificate.
  expect(store.current.expiresAt).toBe(expiryOf('ca'));
});

it('moves to a new CA by way of a bundle', async () => {
  await install('node');
  await writeFile(path('bundle'), read('ca.crt'));
  const { store } = await open('live', { tlsCaFile: path('bundle') });
  for (const step of [
    () => writeFile(path('bundle'), read('ca.crt') + read('foreign/ca.crt')),
    () => install('foreign/node'),
    () => writeFile(path('bundle'), read('foreign/ca.crt')),
  ]) {
    const before = store.secureContext;
    await step();
    await store.reload();
    expect(store.secureContext).not.toBe(before);
  }
});

it('warns about a key that other users can read', async (context) => {
  needsUnix(context, 'file modes');
  await install('node');
  await chmod(path('live.key'), 0o644);
  const { warn } = await open('live');
  expect(warn).toHaveBeenCalledWith({ file: path('live.key') }, expect.stringContaining('chmod'));
});
