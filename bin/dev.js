#!/usr/bin/env -S node --import tsx
// Runs the CLI from the TypeScript sources, without a build.
process.env.GRPC_VERBOSITY ??= 'NONE';
const { main } = await import('../src/cli/main.ts');
await main(import.meta.url, { development: true });
