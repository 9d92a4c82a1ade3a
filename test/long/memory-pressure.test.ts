import { describe } from 'vitest';
import { testUnderPressure } from '../load/pressure/suite.js';

describe.skipIf(process.platform !== 'linux').each([512, 2048])('nodes with %i MiB', (mib) =>
  testUnderPressure(mib),
);
