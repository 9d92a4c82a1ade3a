import { type BigIntStats, fstatSync } from 'node:fs';

/**
 * Like `fstatSync`, for a descriptor that may be a pipe or socket. Node's `realpathSync` stops
 * following symlinks if the latest stat of any file found one of those, and imports then resolve to
 * the wrong packages under pnpm. BigInt results use a buffer that `realpathSync` does not read.
 */
export const statStdio = (fd: number): BigIntStats => fstatSync(fd, { bigint: true });
