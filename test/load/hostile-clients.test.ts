/** @module-tag nightly */
import { describe } from 'vitest';
import { testHostileClients } from './hostile-suite.js';

describe.skipIf(process.platform !== 'linux')('nodes with 512 MiB', () => testHostileClients(512));
