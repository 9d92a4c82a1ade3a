/**
 * Runs a node inside the application's process, without the signal handling of `rkv serve`. The
 * server is imported lazily so that client-only users do not load it.
 */

import { RkvError } from './common/errors.js';
import { resolveEmbeddedOptions } from './config/load.js';
import type { ServerOptions } from './config/options.js';
import { requireNoFormerStore } from './node/startup/former-data-dir.js';
import type { RunningNode } from './node/types.js';
import type { NodeId } from './shard/ids.js';

/** Options for {@link startNode}. */
export interface EmbeddedOptions {
  /** Overrides of the default configuration. */
  readonly options?: ServerOptions;
  /** The peer address of every initial member, by node ID. Default: a single-node cluster. */
  readonly bootstrap?: ReadonlyMap<NodeId, string>;
  /** Placement labels, such as `{ zone: 'a' }`. */
  readonly labels?: Readonly<Record<string, string>>;
}

/**
 * Starts a node in this process. Call `stop()` to transfer leadership and shut down. If `failed`
 * resolves, the node has stopped because of a fatal error.
 *
 * @throws {RkvError} `USAGE`, before anything is written to disk, for invalid options or if the
 *   patched LevelDB is missing and `allowStockLeveldb` is not set; `PORT_TAKEN`, `IN_USE`
 *   or `WRONG_IDENTITY` if a port or the data directory cannot be used.
 */
export async function startNode(embedded: EmbeddedOptions = {}): Promise<RunningNode> {
  const options = resolveEmbeddedOptions(embedded.options ?? {});
  if (embedded.bootstrap?.size === 0)
    throw new RkvError(
      'USAGE',
      'startNode: bootstrap is empty; name the nodes, or omit it for a single node',
    );
  requireNoFormerStore(options, String(embedded.options?.dataDir ?? options.dataDir));
  const { requirePatchedLevelDb } = await import('./storage/engine/level-binary.js');
  requirePatchedLevelDb(options);
  const node = await import('./node/node.js');
  return node.startNode({
    options,
    bootstrap: embedded.bootstrap ?? null,
    join: null,
    labels: embedded.labels ?? {},
  });
}
