/** Renders the plain Kubernetes manifest from the Helm chart. Needs `helm` on the PATH. */
import { join } from 'node:path';
import { execa } from 'execa';
import { ROOT } from './paths.js';

export const CHART = join(ROOT, 'configs/helm/rkv');
export const MANIFEST = join(ROOT, 'configs/kubernetes/rkv.yaml');

const HEADER = `# Generated from configs/helm/rkv by \`npm run gen manifest\`.
# Three nodes in the namespace rkv. Create the Secrets first; see docs/guide/kubernetes.md.
`;

export async function renderManifest(): Promise<string> {
  const { stdout } = await execa`helm template rkv ${CHART} --namespace rkv --no-hooks`;
  // Helm versions differ in the blank lines between documents.
  return `${HEADER}${stdout.replaceAll(/\n+---/g, '\n---').trim()}\n`;
}
