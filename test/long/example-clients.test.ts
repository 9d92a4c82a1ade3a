/** The example clients that need a compiler. examples/clients/README.md lists the packages. */
import { it } from 'vitest';
import { checkExampleClient } from '../integration/api/example-clients.js';
import { useNode } from '../integration/api/support.js';
import { canRun } from '../support/dependencies.js';

const node = useNode();

it.runIf(canRun('which', ['go', 'protoc-gen-go-grpc']))('the Go client works and fails over', () =>
  checkExampleClient('go', node),
);

it.runIf(canRun('pkg-config', ['grpc++']))('the C++ client works and fails over', () =>
  checkExampleClient('cpp', node),
);
