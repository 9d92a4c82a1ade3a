import { expect, it, vi } from 'vitest';
import { withTransferProgress } from '../../src/cli/transfer.js';

async function outputOfFailedTransfer(isTTY: boolean): Promise<string[]> {
  const output: string[] = [];
  const stderr = vi.spyOn(process, 'stderr', 'get').mockReturnValue({
    isTTY,
    columns: 80,
    write: (text: string) => output.push(text) > 0,
  } as never);
  const transfer = withTransferProgress('Importing', async (report) => {
    report({ keys: 1200, bytes: 3 * 2 ** 20, fraction: 0.5 });
    throw new Error('failed');
  }).finally(() => stderr.mockRestore());
  await expect(transfer).rejects.toThrow('failed');
  return output;
}

it('draws on a terminal, and erases the line before an error is printed', async () => {
  expect(await outputOfFailedTransfer(true)).toEqual([
    expect.stringContaining('Importing: 50%, 1,200 keys, 3.0 MiB'),
    '\r\x1b[K',
  ]);
});

it('writes nothing to a pipe', async () => {
  expect(await outputOfFailedTransfer(false)).toEqual([]);
});
