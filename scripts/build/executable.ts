/**
 * Writes the package's executable, whose shebang must differ between Windows and Alpine.
 *
 * @see docs/adr/0061-executable.md
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../lib/paths.js';

const THROUGH_SHELL = '#!/bin/sh\n// 2>/dev/null; exec node -- "$0" "$@"';
const THROUGH_ENV = '#!/usr/bin/env -S node --';

/**
 * package.json names the second. Where file names ignore case, another takes its place, whether an
 * installer keeps the first or the last.
 */
const HEADERS = { 'rkv.js': THROUGH_ENV, 'Rkv.js': THROUGH_SHELL, 'RKV.js': THROUGH_ENV };

export function writeExecutable(): void {
  const dir = join(ROOT, 'dist/bin');
  mkdirSync(dir, { recursive: true });
  for (const [name, header] of Object.entries(HEADERS))
    writeFileSync(join(dir, name), `${header}\nimport '../../bin/run.js';\n`, { mode: 0o755 });
}
