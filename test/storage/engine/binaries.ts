import { Level } from 'level';
import { type LevelBinary, levelBinary } from '../../../src/storage/engine/level-binary.js';
import { skipUnlessCi } from '../../support/dependencies.js';

/** The unpatched binary. */
export const STOCK: LevelBinary = { Level, isPatched: false };
export const HAS_PATCH = levelBinary().isPatched;
if (!HAS_PATCH) skipUnlessCi(`the patched LevelDB: ${levelBinary().loadError}`);

export const BINARIES = HAS_PATCH ? [levelBinary(), STOCK] : [STOCK];
