/**
 * Makes gRPC channels resolve names through `hostResolver`. The resolver API is experimental, so
 * package.json allows only patch updates of grpc-js.
 *
 * IP addresses use this resolver too. That of grpc-js still reports an IP address after its channel
 * has been closed, which reopens the channel and makes it reconnect forever.
 */
import { isIP } from 'node:net';
import { experimental, status } from '@grpc/grpc-js';
import { splitAddress } from '../common/address.js';
import { hostResolver } from '../common/host-resolver.js';

const SCHEME = 'rkv-dns';
/** A channel asks again after every failed connection. The default interval is 30 seconds. */
const MIN_INTERVAL_MS = 500;

class Resolver implements experimental.Resolver {
  readonly #address: string;
  readonly #listener: experimental.ResolverListener;
  /** Identifies the scheduled or running lookup. It stays set for an IP address, which cannot change. */
  #timer: NodeJS.Timeout | undefined;
  #nextLookupAt = 0;

  constructor(target: experimental.GrpcUri, listener: experimental.ResolverListener) {
    this.#address = target.path;
    this.#listener = listener;
  }

  static getDefaultAuthority(target: experimental.GrpcUri): string {
    return target.path;
  }

  updateResolution(): void {
    const delayMs = Math.max(0, this.#nextLookupAt - performance.now());
    this.#timer ??= setTimeout(() => void this.#resolve(), delayMs).unref();
  }

  /** An idle channel calls this too, and reuses the resolver later. */
  destroy(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  async #resolve(): Promise<void> {
    const timer = this.#timer;
    const { host, port } = splitAddress(this.#address);
    const isName = isIP(host) === 0;
    const result = await (isName ? hostResolver.resolve(host) : Promise.resolve([host])).then(
      (ips) =>
        experimental.statusOrFromValue(ips.map((ip) => ({ addresses: [{ host: ip, port }] }))),
      (error: Error) =>
        experimental.statusOrFromError<experimental.Endpoint[]>({
          code: status.UNAVAILABLE,
          details: `Name resolution failed: ${error.message}`,
        }),
    );
    if (this.#timer !== timer) return;
    if (isName) this.#timer = undefined;
    this.#nextLookupAt = performance.now() + MIN_INTERVAL_MS;
    this.#listener(result, {}, null, '');
  }
}

experimental.registerResolver(SCHEME, Resolver);

/** Converts `host:port` to the target of a gRPC channel. */
export const grpcTarget = (address: string): string => `${SCHEME}:${address}`;

/** Channel options for a fresh connection without proxies. The caller handles retries. */
export const DIRECT_CONNECTION = {
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_http_proxy': 0,
  'grpc.service_config_disable_resolution': 1,
  'grpc.enable_retries': 0,
};
