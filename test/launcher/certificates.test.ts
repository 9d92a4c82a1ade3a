import { X509Certificate } from 'node:crypto';
import { cp, readdir } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { createCa, issueCertificate, listCertificates } from '../../src/launcher/certificates.js';
import { useCertificates } from '../support/certificates.js';
import { expectMode } from '../support/platform.js';

const { path, read } = useCertificates();
const request = () => ({ dir: path(''), kind: 'node', name: 'new', days: 1 }) as const;

it('covers the given hosts and loopback', async () => {
  const hosts = ['*.db.test', '10.0.0.1', 'fd00::1:2'];
  await issueCertificate({ ...request(), name: 'hosts', hosts });
  const certificate = new X509Certificate(read('hosts.crt'));
  for (const host of ['a.db.test', 'localhost']) expect(certificate.checkHost(host)).toBeDefined();
  for (const ip of ['10.0.0.1', 'fd00::1:2', '::1']) expect(certificate.checkIP(ip)).toBe(ip);
});

it('keeps the hosts in a renewal that names none', async () => {
  const renewal = { ...request(), name: 'kept', force: true };
  const { hosts } = await issueCertificate({ ...renewal, hosts: ['*.db.test', 'fd00::1:2'] });
  expect((await issueCertificate({ ...renewal, hosts: [] })).hosts).toEqual(hosts);
  expect((await issueCertificate({ ...renewal, hosts: ['b'] })).hosts).not.toContain('*.db.test');
});

it('keeps keys private, and lists certificates', async () => {
  for (const key of ['ca.key', 'node.key']) expectMode(path(key), 0o600);
  expect(await listCertificates(path('foreign'))).toMatchObject([{ kind: 'ca' }, { kind: 'node' }]);
});

it('replaces files only with force', async () => {
  const before = read('ca.key') + read('node.key');
  const renewal = { ...request(), name: 'node' };
  await expect(createCa(request())).rejects.toMatchObject({ code: 'CONFLICT' });
  await expect(issueCertificate(renewal)).rejects.toMatchObject({ code: 'CONFLICT' });
  expect(read('ca.key') + read('node.key')).toBe(before);
  await issueCertificate({ ...renewal, force: true });
  expect(before).not.toContain(read('node.key'));
});

it.each([{ name: 'ca', force: true }, { name: '../x' }, { hosts: ['db:7410'] }, { hosts: [''] }])(
  'rejects %j and writes nothing',
  async (change) => {
    const before = await readdir(path(''));
    await expect(issueCertificate({ ...request(), ...change })).rejects.toMatchObject({
      code: 'USAGE',
    });
    expect(await readdir(path(''))).toEqual(before);
  },
);

it('needs a CA with a matching key', async () => {
  const issue = () => issueCertificate({ ...request(), dir: path('mixed') });
  await expect(issue()).rejects.toThrow('there is no CA');
  await cp(path('ca.crt'), path('mixed/ca.crt'));
  await cp(path('foreign/ca.key'), path('mixed/ca.key'));
  await expect(issue()).rejects.toThrow('do not match');
});
