import { describe } from 'vitest';
import { testHostileClients } from '../load/hostile-suite.js';

describe.skipIf(process.platform !== 'linux')('nodes with 2 GiB', () => testHostileClients(2048));
