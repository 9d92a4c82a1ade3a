/**
 * Interceptors for logging, metrics and deadlines. They skip the Session stream, which carries many
 * requests and accounts for each one itself.
 */
import { ServerInterceptingCall, type ServerInterceptor, status } from '@grpc/grpc-js';
import type { Clock } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { KV_SESSION_PATH } from '../../rpc/codec/client/admin.js';
import { WATCH_METHOD } from '../../rpc/codec/client/watch.js';
import { recordRequest } from '../api.js';
import { CODE_TRAILER, toGrpcStatus } from './methods.js';
import type { GrpcServerLimits, GrpcServerOptions } from './types.js';

/** Logs every call, and records those of the Kv service in the metrics. */
export function observeCalls({ clock, logger, metrics }: GrpcServerOptions): ServerInterceptor {
  return ({ path }, call) => {
    if (path === KV_SESSION_PATH) return new ServerInterceptingCall(call);
    const startedAt = clock.monotonic();
    let code = 'CANCELLED';
    // gRPC calls `onCancel` once at the end of every call, including a successful one.
    const onCancel = (): void => {
      const durationMs = clock.monotonic() - startedAt;
      // The lifetime of a watch is not a latency.
      if (path.startsWith('/rkv.v1.Kv/') && path !== WATCH_METHOD.path)
        recordRequest(metrics, code, durationMs);
      logger.debug({ method: path, code, durationMs }, 'gRPC call');
    };
    return new ServerInterceptingCall(call, {
      start: (next) => next({ onCancel }),
      sendStatus(result, next) {
        code = String(result.metadata?.get(CODE_TRAILER)[0] ?? status[result.code]);
        if (code === 'INTERNAL')
          logger.error({ method: path, error: result.details }, 'gRPC call failed');
        next(result);
      },
    });
  };
}

/**
 * Bounds slow clients, whether or not they set a deadline: the request must arrive in time, and
 * each response must be read in time.
 *
 * @param disconnect - Closes a peer's connection. A status would queue behind its unread data.
 */
export function enforceDeadlines(
  clock: Clock,
  limits: GrpcServerLimits,
  disconnect: (peer: string) => void,
): ServerInterceptor {
  return ({ requestStream }, call) => {
    if (requestStream) return new ServerInterceptingCall(call);
    const onLateRequest = () =>
      call.sendStatus(toGrpcStatus(new RkvError('TIMEOUT', 'the request did not arrive in time')));
    let timer = clock.after(limits.receiveTimeoutMs, onLateRequest);
    let ended = false;
    const guarded = new ServerInterceptingCall(call, {
      start: (next) =>
        next({
          onReceiveHalfClose(proceed) {
            timer.cancel();
            proceed();
          },
          onCancel() {
            ended = true;
            timer.cancel();
          },
        }),
    });
    // A responder is not told when a message has been sent, so wrap the method instead.
    guarded.sendMessage = (message, sent) => {
      if (ended) return;
      timer = clock.after(limits.stallTimeoutMs, () => disconnect(call.getPeer()));
      call.sendMessage(message, () => {
        timer.cancel();
        sent();
      });
    };
    return guarded;
  };
}
