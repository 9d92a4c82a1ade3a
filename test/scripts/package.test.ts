/** Checks the license, and that `npm ci` installs only pinned packages with reviewed scripts. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';

const ROOT = join(import.meta.dirname, '..', '..');
const read = (file: string) => JSON.parse(readFileSync(join(ROOT, file), 'utf8'));

interface LockedPackage {
  readonly version?: string;
  readonly integrity?: string;
  readonly resolved?: string;
  readonly link?: boolean;
  readonly hasInstallScript?: boolean;
  readonly dev?: boolean;
  readonly inBundle?: boolean;
}

const manifest = read('package.json');
const lock = read('package-lock.json') as {
  packages: Record<string, LockedPackage & typeof manifest>;
};
const { '': root, ...installed } = lock.packages;
const packages = Object.entries(installed as Record<string, LockedPackage>);
const packageName = (path: string): string => path.slice(path.lastIndexOf('node_modules/') + 13);

describe('LICENSE', () => {
  it('is the unmodified text of the license named in package.json', () => {
    const text = readFileSync(join(ROOT, 'LICENSE'));
    expect(manifest.license).toBe('Apache-2.0');
    // SHA-256 of https://www.apache.org/licenses/LICENSE-2.0.txt
    expect(createHash('sha256').update(text).digest('hex')).toBe(
      'cfc7749b96f63bd31c3c42b5c471bf756814053e847c10f3eb003417bc523d30',
    );
  });
});

describe('package-lock.json', () => {
  it('matches package.json', () => {
    for (const field of ['name', 'version', 'dependencies', 'devDependencies', 'engines']) {
      expect(root[field], field).toEqual(manifest[field]);
    }
  });

  it('pins every package to a registry version and a SHA-512 hash', () => {
    expect(packages.length).toBeGreaterThan(100);
    for (const [path, { version, integrity, resolved, link }] of packages) {
      expect(version, path).toMatch(/^\d+\.\d+\.\d+/);
      expect(integrity, path).toMatch(/^sha512-/);
      expect(link, path).toBeUndefined();
      if (resolved !== undefined) expect(resolved, path).toMatch(/^https:.*\.tgz$/);
    }
  });

  it('has no install script that is missing from allowScripts', () => {
    const scripted = packages
      .filter(([, entry]) => entry.hasInstallScript)
      .map(([path]) => packageName(path));
    const reviewed = Object.keys(manifest.allowScripts);
    expect([...new Set(scripted)].filter((name) => !reviewed.includes(name))).toEqual([]);
    expect(manifest.allowScripts['classic-level']).toBe(false);
  });
});

// A shell in between would drop environment variables with names such as `a.b`.
it('has one executable, which Node.js runs directly', () => {
  expect(manifest.bin).toEqual({ rkv: './bin/run.js' });
  expect(readFileSync(join(ROOT, manifest.bin.rkv), 'utf8')).toMatch(/^#!\/usr\/bin\/env node\n/);
});

it('requires no ES module in its CommonJS build, since Jest could not load one', () => {
  const bundle = readFileSync(join(ROOT, 'dist/cjs/library.cjs'), 'utf8');
  const required = Object.keys(manifest.dependencies).filter((name) =>
    bundle.includes(`require("${name}")`),
  );
  expect(required).toContain('level');
  const script = 'for (const name of process.argv.slice(1)) require(name)';
  execFileSync(process.execPath, ['--no-require-module', '-e', script, ...required], { cwd: ROOT });
});

it('ships the classic-level version that read views depend on', () => {
  expect(manifest.bundleDependencies).toContain('level');
  const copies = packages.filter(([path]) => packageName(path) === 'classic-level');
  expect(copies.map(([, entry]) => entry)).toMatchObject([{ version: '3.0.0', inBundle: true }]);
});

it('installs no AWS SDK for users, since the build bundles it', () => {
  const sdk = packages.filter(([path]) => /^@(aws|smithy)/.test(packageName(path)));
  expect(sdk).not.toEqual([]);
  expect(sdk.filter(([, entry]) => !entry.dev)).toEqual([]);
});

// npm 11 warns about every install script that it would have to run, including `prepare`. The gRPC
// packages are bundled for this reason: they need protobufjs 7, which has a `postinstall` script.
it('leaves no script for the installation of the package to run', () => {
  const scripted = packages.filter(([, entry]) => entry.hasInstallScript && !entry.dev);
  expect(scripted.filter(([, entry]) => !entry.inBundle).map(([path]) => path)).toEqual([]);
  for (const name of ['preinstall', 'install', 'postinstall', 'prepare'])
    expect(manifest.scripts).not.toHaveProperty(name);
});
