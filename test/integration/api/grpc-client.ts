/** A gRPC client built from the .proto files alone, sharing no code with the server. */
import { join } from 'node:path';
import { Client, credentials } from '@grpc/grpc-js';
import { loadSync, type ServiceDefinition } from '@grpc/proto-loader';
import { protoPath as healthProto } from 'grpc-health-check';
import { onTestFinished } from 'vitest';
import { PROJECT } from '../support.js';

const definitions = loadSync([join(PROJECT, 'proto/admin.proto'), healthProto], {
  longs: String,
  enums: String,
  defaults: true,
});

/** Connects for the duration of the current test. Methods are named like `Kv/Get`. */
export function grpcClient(address: string) {
  const client = new Client(address, credentials.createInsecure());
  onTestFinished(() => client.close());

  function stream(name: string, request: object = {}, timeoutMs = 30_000) {
    const [service, method = ''] = name.split('/');
    const methods = definitions[`${service === 'Health' ? 'grpc.health' : 'rkv'}.v1.${service}`];
    const { path, requestSerialize, responseDeserialize } = (methods as ServiceDefinition)[method]!;
    const options = { deadline: Date.now() + timeoutMs };
    return client.makeServerStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      options,
    );
  }

  // On the wire, a unary response is a stream of one message.
  const call = async (...args: Parameters<typeof stream>) => (await stream(...args).toArray())[0];
  return { stream, call };
}
