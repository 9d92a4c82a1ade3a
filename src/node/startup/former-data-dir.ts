/** Keeps a node from leaving its store behind because a path is read differently than in rkv 1.0. */
import { existsSync, realpathSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { RkvError } from '../../common/errors.js';
import type { Options } from '../../config/options.js';

/**
 * For example, `rkv serve --config /etc/rkv.yaml` in /srv uses /etc/data, but rkv 1.0 uses /srv/data.
 * Starting in /etc/data would give an empty node. If that has a store too, it may be an outdated one.
 *
 * @param formerDataDir - See `OptionsBuilder.formerDataDir`.
 * @throws {RkvError} `USAGE` if the former directory is another one, and holds a store.
 */
export function requireNoFormerStore({ dataDir, engine }: Options, formerDataDir: string): void {
  const [current, former] = [resolve(dataDir), resolve(formerDataDir)];
  if (engine === 'memory' || !existsSync(join(former, 'node.json'))) return;
  if (existsSync(current) && realpathSync(current) === realpathSync(former)) return;
  throw new RkvError(
    'USAGE',
    `the data directory is ${current}, but there is a store in ${former}, where rkv 1.0 puts it with the same settings`,
    { hint: `set dataDir to the absolute path of the one to use, or move ${former} to ${current}` },
  );
}
