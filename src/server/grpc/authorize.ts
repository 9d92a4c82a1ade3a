/** Authenticates every gRPC call before its request is read. */
import { type Metadata, ServerInterceptingCall, type ServerInterceptor } from '@grpc/grpc-js';
import { ADMIN_METHODS } from '../../rpc/codec/client/admin.js';
import type { AccessControl } from '../auth/access-control.js';
import { checkRule, GRPC_RULES } from '../auth/rules.js';
import { callerOf, setCaller, toGrpcStatus } from './methods.js';

/** These run once per chunk, so only denials are audited. The calls that start a transfer always are. */
const CHUNK_METHODS = new Set([ADMIN_METHODS.readBackup.path, ADMIN_METHODS.restoreChunk.path]);

/** A stream ends with a retryable error when its user changes, and is checked again on resuming. */
export function authorizeCalls(auth: AccessControl): ServerInterceptor {
  return ({ path, responseStream }, call) => {
    const rule = GRPC_RULES.get(path) ?? 'admin';
    if (rule === 'public') return new ServerInterceptingCall(call);
    let metadata: Metadata;
    let hasEnded = false;
    let unsubscribe: (() => void) | undefined;
    const enforce = () => {
      const denial = checkRule(callerOf({ metadata }), rule, path);
      if (denial !== null && !hasEnded) {
        hasEnded = true;
        call.sendStatus(toGrpcStatus(denial));
      }
      return denial;
    };
    return new ServerInterceptingCall(call, {
      start: (next) =>
        next({
          onReceiveMetadata(received, proceed) {
            metadata = received;
            const address = call.getPeer();
            auth.authenticate(metadata.get('authorization')[0], address, (caller) => {
              if (hasEnded) return;
              setCaller(metadata, caller);
              const denial = enforce();
              if (rule === 'admin' && (denial !== null || !CHUNK_METHODS.has(path)))
                auth.audit(caller, address, path, denial);
              if (denial !== null) return;
              if (responseStream) unsubscribe = caller.onRevoked(enforce);
              proceed(metadata);
            });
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
