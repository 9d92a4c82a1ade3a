#!/usr/bin/env node
// @ts-check
// Entry point of the built package.
//
// `serve` re-executes itself if UV_THREADPOOL_SIZE is unset, because libuv reads it before any
// module runs. It then also sets two limits that the memory budget relies on. With one glibc arena
// per thread, memory freed by one thread cannot be reused by another. And by default, a V8
// semi-space may grow to four times `SEMI_SPACE_MIB`.
//
// grpc-js logging is disabled because it duplicates errors that rkv already reports.
import { createRequire } from 'node:module';

// Importing a built-in module would evaluate all of its lazy exports.
const require = createRequire(import.meta.url);
const { constants, homedir, userInfo } = require('node:os');

// npm only warns about `engines`, and an older Node.js would fail at its first missing feature.
if (Number.parseInt(process.versions.node, 10) < 26) {
  console.error(`rkv: Node.js ${process.versions.node} is too old. Install 26.15 or later.`);
  process.exit(1);
}

// Linux drops a signal that PID 1, as in a container, has no handler for. So imitate the default
// action whenever the command has no handler of its own, such as while its modules are loading.
if (process.pid === 1) {
  for (const signal of /** @type {const} */ (['SIGINT', 'SIGTERM', 'SIGHUP'])) {
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(128 + constants.signals[signal]);
    });
  }
}

process.env.GRPC_VERBOSITY ??= 'NONE';

// Without these variables, oclif crashes while loading if the user has no passwd entry, as is
// common in containers.
try {
  if (!process.env.HOME || !process.env.SHELL) userInfo();
} catch {
  process.env.HOME ||= '/';
  process.env.SHELL ||= '/bin/sh';
}

const fastCommand = require('../dist/find-command.cjs').findFastCommand(process.argv.slice(2));

if (process.argv[2] === 'serve' && !process.env.UV_THREADPOOL_SIZE) {
  const { respawn } = await import('./respawn.js');
  respawn({
    UV_THREADPOOL_SIZE: '16',
    MALLOC_ARENA_MAX: process.env.MALLOC_ARENA_MAX ?? '2',
    MALLOC_MMAP_THRESHOLD_: process.env.MALLOC_MMAP_THRESHOLD_ ?? '131072',
    NODE_OPTIONS: `--max-semi-space-size=16 ${process.env.NODE_OPTIONS ?? ''}`,
  });
} else if (fastCommand !== null) {
  const { name, bundle } = fastCommand;
  const { XDG_CACHE_HOME } = process.env;
  const cacheHome = XDG_CACHE_HOME?.startsWith('/') ? XDG_CACHE_HOME : `${homedir()}/.cache`;
  const { exports, save } = require('./code-cache.cjs').loadCached(
    require.resolve(`../dist/fast/${bundle}.cjs`),
    `${cacheHome}/rkv/code/${name.replace(' ', '-')}`,
  );
  // A run that failed early has compiled too little to be worth keeping.
  process.once('exit', (code) => code <= 1 && save());
  await exports.main(import.meta.url, { name, Class: (await exports.commands[name]()).default });
} else {
  const { main } = await import('../dist/src/cli/main.js');
  await main(import.meta.url);
}
