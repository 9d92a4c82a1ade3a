/** The archiver's calls to a simulated cluster. It chooses nodes as `AdminClient` does. */
import { RkvError } from '../../../src/common/errors.js';
import type { Admin } from '../../../src/server/admin.js';
import type { ArchiverContext } from '../../../src/tools/archive/context.js';
import type { Cluster } from '../cluster.js';
import type { SimNode } from '../node/sim-node.js';
import { Process } from '../world/process.js';

type Calls = ArchiverContext['admin'];

/** Above the IDs of nodes and clients. */
const PROCESS_ID = 900;
const LATENCY_MS = 0.1;
const TIMEOUT_MS = 4000;
/** Lets a node's own timeout arrive first. */
const MARGIN_MS = 200;

export class ArchiveClient {
  /** The caller's process, which a test may pause or kill. */
  readonly process: Process;
  /** The index of the node that calls try first. */
  gateway = 0;
  /** As of the last successful renewal. */
  lastPointAt = 0;
  /** The nodes that it can reach. */
  nodes: readonly SimNode[];

  readonly archive: Calls['archive'] = {
    renew: async (request, ms) => {
      const version = await this.#call(({ archiverLease }) => archiverLease.renew(request, ms), ms);
      this.lastPointAt = request.lastPointAt ?? 0;
      return version;
    },
    mark: (pauseMs, ms) => this.#call(({ backup }) => backup.mark(pauseMs), ms),
    read: (request, ms) => this.#call(({ changeFeed }) => changeFeed.read(request, ms), ms),
    openBackup: (ms) => this.#call(({ backup }) => backup.open(ms), ms),
    forget: () => this.#call(({ archiverLease }) => archiverLease.forget(TIMEOUT_MS)),
  };
  readonly backup: Calls['backup'] = {
    read: (request) => this.#call(({ backup }) => backup.read(request)),
    release: (id) => this.#call(async ({ backup }) => backup.release(id)),
    record: () => this.#call(({ backup }) => backup.record(TIMEOUT_MS)),
  };

  constructor(cluster: Cluster) {
    this.nodes = cluster.nodes;
    const clock = { ...cluster.nodes[0]!.hardwareClock };
    this.process = new Process(PROCESS_ID, 1, cluster.timeline, clock);
  }

  async #call<T>(run: (admin: Admin) => Promise<T>, timeoutMs = TIMEOUT_MS): Promise<T> {
    const { gateway, nodes } = this;
    const node = [...nodes.slice(gateway), ...nodes].find(({ serving }) => serving);
    const { process, grpc } = node?.running ?? {};
    if (!process || !grpc) throw new RkvError('UNREACHABLE', 'cannot reach any node');
    try {
      return await new Promise<T>((resolve, reject) => {
        const onTimeout = () => reject(new RkvError('TIMEOUT', 'the node did not respond'));
        const timer = this.process.after(timeoutMs + MARGIN_MS, onTimeout);
        process.schedule(LATENCY_MS, 'archiver call', async () => {
          const result = run(grpc.admin);
          await Promise.allSettled([result]);
          if (!process.alive) return;
          timer.cancel();
          this.process.schedule(LATENCY_MS, 'archiver reply', () => resolve(result));
        });
      });
    } catch (error) {
      if (this.gateway === gateway) this.gateway = (gateway + 1) % nodes.length;
      throw error;
    }
  }
}
