/**
 * A minimal certificate authority for `rkv cert` and `cluster up --secure`. A directory holds
 * `NAME.crt` and `NAME.key` pairs in PEM format. Import this lazily: the ASN.1 library loads slowly.
 */
import 'reflect-metadata';
import { createPrivateKey, KeyObject, randomBytes, webcrypto, X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { chmod, mkdir, readdir } from 'node:fs/promises';
import { isIP } from 'node:net';
import { join } from 'node:path';
import * as x509 from '@peculiar/x509';
import { DEFAULT_PEER_NAME, readPem, SERVER_AUTH_OID } from '../api/tls.js';
import { replaceFile } from '../common/atomic-file.js';
import { RkvError } from '../common/errors.js';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const DAY_MS = 86_400_000;
/** Certificates are backdated, so that hosts whose clocks are behind accept them. */
const BACKDATE_MS = DAY_MS;
const CA_NAME = 'ca';
const NODE_HOSTS = [DEFAULT_PEER_NAME, 'localhost', '127.0.0.1', '::1'];
const NAME_PATTERN = /^[A-Za-z0-9][\w.-]{0,63}$/;
const HOST_PATTERN = /^(\*\.)?\w[\w-]{0,62}(\.\w[\w-]{0,62})*$/;

export interface CaRequest {
  readonly dir: string;
  /** Validity from now. */
  readonly days: number;
  /** Overwrite existing files. */
  readonly force?: boolean;
}

export interface CertificateRequest extends CaRequest {
  readonly kind: 'node' | 'client';
  /** The common name and the base name of the files. */
  readonly name: string;
  /** DNS names and IP addresses at which clients reach a node, besides loopback. By default, a renewal keeps them. */
  readonly hosts?: readonly string[];
}

export interface CertificateInfo {
  readonly file: string;
  readonly kind: 'ca' | 'node' | 'client';
  readonly hosts: readonly string[];
  /** In ISO 8601 format. */
  readonly expires: string;
}

const generateKeys = () => webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);

const validity = (days: number) => ({
  notBefore: new Date(Date.now() - BACKDATE_MS),
  notAfter: new Date(Date.now() + days * DAY_MS),
});

/** Creates `ca.crt` and `ca.key`. Rejects with `CONFLICT` if they exist or cannot be written. */
export async function createCa(request: CaRequest): Promise<CertificateInfo> {
  const keys = await generateKeys();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    // A unique name tells the old and the new CA apart during a rotation.
    name: [{ CN: [`rkv CA ${randomBytes(4).toString('hex')}`] }],
    ...validity(request.days),
    keys,
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return save(request, CA_NAME, certificate, keys.privateKey);
}

/**
 * Creates a key and a certificate signed by the directory's CA.
 *
 * @throws {RkvError} `USAGE` for an invalid name, host or CA; `CONFLICT` as in {@link createCa}.
 */
export async function issueCertificate(request: CertificateRequest): Promise<CertificateInfo> {
  const { kind, name } = request;
  if (!NAME_PATTERN.test(name) || name.toLowerCase() === CA_NAME) {
    const rule = `use up to 64 letters, digits, dots, dashes and underscores, other than '${CA_NAME}'`;
    throw new RkvError('USAGE', `invalid certificate name '${name}': ${rule}`);
  }
  const hosts = request.hosts?.length ? request.hosts : await currentHosts(request);
  const altNames = [...new Set([...hosts, ...NODE_HOSTS])].map(toAltName);
  const { ca, signingKey } = await loadCa(request.dir);
  const keys = await generateKeys();
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  const certificate = await x509.X509CertificateGenerator.create({
    subject: [{ CN: [name] }],
    issuer: ca.subjectName,
    ...validity(request.days),
    publicKey: keys.publicKey,
    signingKey,
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(kind === 'node' ? [serverAuth, clientAuth] : [clientAuth]),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(ca.publicKey),
      ...(kind === 'node' ? [new x509.SubjectAlternativeNameExtension(altNames)] : []),
    ],
  });
  return save(request, name, certificate, keys.privateKey);
}

/** Describes every `.crt` file in a directory. Rejects with `USAGE` if one cannot be read. */
export async function listCertificates(dir: string): Promise<CertificateInfo[]> {
  const names = await readdir(dir).catch(({ code }: NodeJS.ErrnoException) => {
    throw new RkvError('USAGE', `--dir: cannot read ${dir} (${code})`);
  });
  const files = names.filter((name) => name.endsWith('.crt')).sort();
  return Promise.all(files.map((name) => describe(join(dir, name))));
}

/** Running nodes load a renewed certificate at once, so one without its hosts would lock clients out. */
async function currentHosts({ dir, name }: CertificateRequest): Promise<readonly string[]> {
  const current = await describe(join(dir, `${name}.crt`)).catch(() => null);
  // OpenSSL spells out the IPv6 loopback address, which every certificate gets anyway.
  return current?.hosts.filter((host) => host !== '0:0:0:0:0:0:0:1') ?? [];
}

function toAltName(value: string): x509.JsonGeneralName {
  if (isIP(value) !== 0) return { type: 'ip', value };
  if (HOST_PATTERN.test(value)) return { type: 'dns', value };
  throw new RkvError(
    'USAGE',
    `invalid host '${value}': use a DNS name or IP address, without a port`,
  );
}

async function readCertificate(file: string): Promise<X509Certificate> {
  const pem = await readPem(file, '--dir');
  try {
    return new X509Certificate(pem);
  } catch (cause) {
    throw new RkvError('USAGE', `${file} is not a valid certificate`, { cause });
  }
}

async function loadCa(dir: string) {
  const base = join(dir, CA_NAME);
  if (!existsSync(`${base}.crt`)) {
    throw new RkvError('USAGE', `there is no CA in ${dir}`, { hint: `rkv cert ca --dir ${dir}` });
  }
  const ca = await readCertificate(`${base}.crt`);
  const keyPem = await readPem(`${base}.key`, '--dir');
  try {
    const key = createPrivateKey(keyPem);
    if (!ca.checkPrivateKey(key)) throw new Error('its certificate and key do not match');
    if (Date.parse(ca.validTo) < Date.now()) throw new Error('it has expired');
    if (key.asymmetricKeyDetails?.namedCurve !== 'prime256v1') {
      throw new Error('rkv cert signs only with ECDSA P-256 keys');
    }
    const der = key.export({ type: 'pkcs8', format: 'der' });
    const signingKey = await webcrypto.subtle.importKey('pkcs8', der, ALGORITHM, false, ['sign']);
    return { ca: new x509.X509Certificate(ca.toString()), signingKey };
  } catch (cause) {
    throw new RkvError('USAGE', `cannot use the CA in ${dir}: ${(cause as Error).message}`);
  }
}

async function save(
  { dir, force }: CaRequest,
  name: string,
  certificate: x509.X509Certificate,
  key: webcrypto.CryptoKey,
): Promise<CertificateInfo> {
  const certFile = join(dir, `${name}.crt`);
  const keyFile = join(dir, `${name}.key`);
  const existing = [certFile, keyFile].find(existsSync);
  if (existing !== undefined && !force) {
    throw new RkvError('CONFLICT', `${existing} already exists`, { hint: '--force to replace it' });
  }
  try {
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await replaceFile(keyFile, KeyObject.from(key).export({ type: 'pkcs8', format: 'pem' }));
    await replaceFile(certFile, `${certificate.toString('pem')}\n`);
    await chmod(certFile, 0o644);
  } catch (cause) {
    throw new RkvError('CONFLICT', `cannot write to ${dir}: ${(cause as Error).message}`);
  }
  return describe(certFile);
}

async function describe(file: string): Promise<CertificateInfo> {
  const { ca, keyUsage, subjectAltName, validTo } = await readCertificate(file);
  const leafKind = keyUsage?.includes(SERVER_AUTH_OID) === false ? 'client' : 'node';
  return {
    file,
    kind: ca ? 'ca' : leafKind,
    hosts: subjectAltName?.split(', ').map((name) => name.replace(/^[^:]+:/, '')) ?? [],
    expires: new Date(validTo).toISOString(),
  };
}
