import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { ROOT } from '../lib/paths.js';

const ENTRY_POINTS = ['index.html', 'logo.svg', 'main.tsx', 'styles.css'];
const BUNDLED_PACKAGES = ['preact', 'uplot', '@fontsource-variable/inter'];

/** Bundles the dashboard with its libraries and font, so that it needs no internet access. */
export async function bundleDashboard(): Promise<void> {
  const outdir = join(ROOT, 'dist/dashboard');
  rmSync(outdir, { recursive: true, force: true });
  await build({
    entryPoints: ENTRY_POINTS.map((name) => join(ROOT, 'src/dashboard', name)),
    outdir,
    bundle: true,
    minify: true,
    format: 'esm',
    target: 'es2023',
    loader: { '.html': 'copy', '.svg': 'copy', '.woff2': 'file' },
    logLevel: 'warning',
  });
  const licenses = BUNDLED_PACKAGES.map(
    (name) => `${name}\n\n${readFileSync(join(ROOT, 'node_modules', name, 'LICENSE'), 'utf8')}`,
  );
  writeFileSync(join(outdir, 'licenses.txt'), licenses.join('\n\n'));
}
