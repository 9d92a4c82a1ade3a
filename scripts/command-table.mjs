/** `npm run docs:commands`: renews the tables of docs/api.md, of commands and of error codes. */
import { readFileSync, writeFileSync } from 'node:fs';
import { tsImport } from 'tsx/esm/api';
import { renewCommands } from './docs/commands.mjs';
import { renewErrors } from './docs/errors.mjs';

const PAGE = new URL('../docs/api.md', import.meta.url);
const { CATALOG } = await tsImport('../src/common/commands/catalog.ts', import.meta.url);
const { ERRORS } = await tsImport('../src/common/errors.ts', import.meta.url);
writeFileSync(PAGE, renewErrors(renewCommands(readFileSync(PAGE, 'utf8'), CATALOG), ERRORS));
