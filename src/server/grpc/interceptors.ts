/** The gRPC server's interceptors, which observe and authorize calls. */

import { ServerInterceptingCall, type ServerInterceptor, status } from '@grpc/grpc-js';
import type { RkvError } from '../../common/errors.js';
import { KV_SESSION_PATH } from '../../rpc/codec/client/admin.js';
import { WAIT_PATH } from '../../rpc/codec/client/wait.js';
import { WATCH_METHOD } from '../../rpc/codec/client/watch.js';
import { recordRequest } from '../api.js';
import type { AccessControl } from '../auth/access-control.js';
import type { Caller } from '../auth/caller.js';
import { checkRule, GRPC_RULES } from '../auth/rules.js';
import { type CallGuard, guardOf } from './call-guard.js';
import { CODE_TRAILER, toGrpcStatus } from './status.js';
import type { GrpcServerOptions } from './types.js';

const KV_PREFIX = '/rkv.v1.Kv/';

/**
 * Logs every call, and records those of the Kv service in the metrics. The Session stream carries
 * many requests and counts them itself.
 */
export function observeCalls({ clock, logger, metrics }: GrpcServerOptions): ServerInterceptor {
  return ({ path }, call) => {
    if (path === KV_SESSION_PATH) return new ServerInterceptingCall(call);
    const startedAt = clock.monotonic();
    let code = 'CANCELLED';
    // gRPC calls `onCancel` once at the end of every call, including a successful one.
    const onCancel = (): void => {
      const durationMs = clock.monotonic() - startedAt;
      // The lifetime of a watch or wait is not a latency.
      if (path.startsWith(KV_PREFIX) && path !== WATCH_METHOD.path && path !== WAIT_PATH)
        recordRequest(metrics, path.slice(KV_PREFIX.length).toLowerCase(), code, durationMs);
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
 * Authenticates every gRPC call before its request is read.
 *
 * A stream ends with a retryable error when its user changes, and is checked again on resuming.
 */
export function authorizeCalls(auth: AccessControl): ServerInterceptor {
  return ({ path, responseStream }, call) => {
    const rule = GRPC_RULES.get(path) ?? 'admin';
    if (rule === 'public') return new ServerInterceptingCall(call);
    let guard: CallGuard;
    let hasEnded = false;
    let unsubscribe: (() => void) | undefined;
    const enforce = (refusal: RkvError | null = null) => {
      const denial = refusal ?? checkRule(guard.caller, rule, path);
      if (denial !== null && !hasEnded) {
        hasEnded = true;
        call.sendStatus(toGrpcStatus(denial));
      }
      return denial;
    };
    return new ServerInterceptingCall(call, {
      start: (next) =>
        next({
          onReceiveMetadata(metadata, proceed) {
            guard = guardOf({ metadata });
            guard.awaitLogin();
            const { connection } = guard;
            const { peer: address } = connection;
            const [header] = metadata.get('authorization');
            const onCaller = (caller: Caller): void => {
              const isLogin = caller.isAuthenticated && auth.isEnabled;
              const refusal = isLogin ? connection.onLogin(caller) : null;
              if (hasEnded) return;
              guard.caller = caller;
              guard.expectRequest();
              const denial = enforce(refusal);
              // `MethodRegistry` audits a permitted call, once its request is decoded.
              if (rule !== 'user' && denial !== null) auth.audit(caller, address, path, denial);
              if (denial !== null) return;
              if (responseStream) unsubscribe = caller.onRevoked(enforce);
              proceed(metadata);
            };
            auth.authenticate(header, address, guard, connection, onCaller, path);
          },
          // A client could otherwise hold a request back until after its user was revoked.
          onReceiveHalfClose(proceed) {
            if (enforce() === null) proceed();
          },
          onCancel() {
            hasEnded = true;
            unsubscribe?.();
          },
        }),
      sendMessage(message, next) {
        if (!hasEnded) next(message);
      },
    });
  };
}
