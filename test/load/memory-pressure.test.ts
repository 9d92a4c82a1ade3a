/**
 * The quicker scenarios. The long tier runs all of them, in two sizes of container.
 *
 * @module-tag nightly
 */
import { describe } from 'vitest';
import { testUnderPressure } from './pressure/suite.js';

describe.skipIf(process.platform !== 'linux')('nodes with 512 MiB', () =>
  testUnderPressure(512, [
    'subscribers that stop reading',
    'replies larger than their memory',
    '32 writers of large values',
    'a retry storm',
  ]),
);
