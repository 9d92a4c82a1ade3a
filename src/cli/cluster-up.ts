/**
 * Implements `cluster up`: builds the spec from the flags, runs the launcher and shows progress.
 */

import { rejectMistakenVariables } from '../config/environment.js';
import { currentProgram } from '../launcher/child.js';
import { fallbackHome, rkvHome } from '../launcher/home.js';
import { loadClusterSpec, type SpecFlags } from '../launcher/spec.js';
import { up } from '../launcher/up.js';
import type { ClusterView } from '../launcher/view.js';
import { setShutdownHook } from './exit.js';

export interface UpFlags extends Omit<SpecFlags, 'basePort' | 'dataDir'> {
  readonly file?: string | undefined;
  readonly detach: boolean;
  readonly proxied: boolean;
  readonly secure?: boolean;
  readonly 'base-port'?: number | undefined;
  readonly 'data-dir'?: string | undefined;
  readonly 'wait-timeout': number;
  readonly 'ready-file'?: string | undefined;
  readonly 'write-env'?: string | undefined;
}

export interface UpOutcome {
  readonly view: ClusterView;
  readonly wasRunning: boolean;
  readonly warnings: readonly string[];
  /** A suggested next command. */
  readonly hint: string | null;
  /** Resolves with the exit code when a foreground cluster stops. Null for a background cluster. */
  readonly exited: Promise<number> | null;
}

/** Starts the cluster and rejects with the errors of `up`. Progress is drawn on stdout. */
export async function clusterUp(flags: UpFlags, showProgress: boolean): Promise<UpOutcome> {
  rejectMistakenVariables(process.env);
  const spec = await loadClusterSpec({
    file: flags.file,
    env: process.env,
    flags: { ...flags, basePort: flags['base-port'], dataDir: flags['data-dir'] },
  });
  const start = (onProgress: (message: string) => void) =>
    up({
      spec,
      home: rkvHome(),
      program: currentProgram(),
      detach: flags.detach,
      onProgress,
      waitMs: flags['wait-timeout'],
      readyFile: flags['ready-file'],
      envFile: flags['write-env'],
      proxied: flags.proxied,
      secure: flags.secure,
    });
  const result = showProgress ? await withProgress(spec.name, start) : await start(() => undefined);
  const { view } = result;
  if (result.kind === 'was-running')
    return { view, wasRunning: true, warnings: failureNotes(view), hint: null, exited: null };
  const warnings = [...spec.notes, ...failureNotes(view)];
  if (rkvHome() === fallbackHome()) {
    warnings.push(
      `no writable home directory: using the temporary directory ${fallbackHome()}; set RKV_HOME to keep the data`,
    );
  }
  const example = exampleCommand(spec.name);
  const started = { view, wasRunning: false, warnings };
  if (result.kind === 'detached') return { ...started, hint: `try: ${example}`, exited: null };
  setShutdownHook(result.stop);
  const hint = `try in another terminal: ${example}; Ctrl-C stops the cluster`;
  return { ...started, hint, exited: result.ended };
}

/** Returns a warning for each node that failed to start in an otherwise available cluster. */
export const failureNotes = ({ name, nodes }: ClusterView): string[] =>
  nodes.flatMap(({ id, reason }) =>
    reason === undefined
      ? []
      : `${reason}; all shards are available without this node (to rebuild it from the other ` +
        `replicas: rkv node replace ${id}${clusterFlag(name)})`,
  );

const clusterFlag = (cluster: string): string =>
  cluster === 'default' ? '' : ` --cluster ${cluster}`;

export const exampleCommand = (cluster: string): string => `rkv set k v${clusterFlag(cluster)}`;

async function withProgress<T>(
  name: string,
  start: (onProgress: (message: string) => void) => Promise<T>,
): Promise<T> {
  const { Listr } = await import('listr2');
  let result: T | undefined;
  const tasks = new Listr(
    {
      title: `cluster '${name}'`,
      task: async (_, task) => {
        result = await start((message) => {
          task.output = message;
        });
        task.title = `cluster '${name}' is ready`;
      },
    },
    { registerSignalListeners: false, rendererOptions: { showErrorMessage: false } },
  );
  await tasks.run();
  return result as T;
}
