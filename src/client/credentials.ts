/** Sends the client's user name and password with every gRPC call. */
import { InterceptingCall, type Interceptor } from '@grpc/grpc-js';
import { RkvError } from '../common/errors.js';
import { ADMIN_USER } from '../common/users.js';
import type { ConnectOptions } from './types.js';

/** gRPC's own call credentials would refuse to work without TLS, even on loopback. */
export function loginInterceptors({ user, password }: ConnectOptions): Interceptor[] {
  if (user === undefined && password === undefined) return [];
  if (user?.includes(':')) throw new RkvError('USAGE', "a user name cannot contain ':'");
  const header = `Basic ${Buffer.from(`${user ?? ADMIN_USER}:${password ?? ''}`).toString('base64')}`;
  return [
    (options, nextCall) =>
      new InterceptingCall(nextCall(options), {
        start(metadata, listener, next) {
          metadata.set('authorization', header);
          next(metadata, listener);
        },
      }),
  ];
}
