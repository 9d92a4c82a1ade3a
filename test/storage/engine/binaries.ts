import { Level } from 'level';
import { type LevelBinary, levelBinary } from '../../../src/storage/engine/level-binary.js';
import { skipUnlessCi } from '../../support/dependencies.js';

/** The binary that 1.0.0-rc.3 ships. */
export const STOCK: LevelBinary = { Level, isPatched: false };
export const HAS_PATCH = levelBinary().isPatched;
if (!HAS_PATCH) skipUnlessCi(`the patched LevelDB: ${levelBinary().loadError}`);

export const BINARIES = HAS_PATCH ? [levelBinary(), STOCK] : [STOCK];
