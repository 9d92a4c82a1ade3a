/** `npm run gen manifest`: regenerates configs/kubernetes/rkv.yaml. */
import { writeFileSync } from 'node:fs';
import { MANIFEST, renderManifest } from './lib/manifest.js';

writeFileSync(MANIFEST, await renderManifest());
