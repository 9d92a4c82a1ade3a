/** Waits for a process of `rkv serve` that was started with an IPC channel. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';

interface Addresses {
  readonly grpc: string;
  readonly redis: string | null;
  readonly sentinel: string | null;
}

export interface Running extends Addresses {
  readonly child: ChildProcess;
  readonly ended: Promise<{ readonly code: number | null; readonly stderr: string }>;
}

/** Rejects with the exit code and the output if the process ends first. */
export async function waitUntilReady(child: ChildProcess): Promise<Running> {
  const output: Buffer[] = [];
  for (const stream of [child.stdout, child.stderr]) {
    stream?.on('data', (bytes: Buffer) => output.push(bytes));
  }
  const ended = once(child, 'close').then(([code]) => ({
    code: code as number | null,
    stderr: Buffer.concat(output).toString(),
  }));
  const { grpc, redis, sentinel } = await new Promise<Addresses>((resolve, reject) => {
    child.on('message', (message: { addresses?: Addresses }) => {
      if (message.addresses) resolve(message.addresses);
    });
    ended.then(({ code, stderr }) => reject(new Error(`serve ended with ${code}: ${stderr}`)));
  });
  return { child, grpc, redis, sentinel, ended };
}
