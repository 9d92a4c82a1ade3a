/** Options and limits of the HTTP server. Importing this file does not load Fastify. */

import type { ApiDeps } from '../api.js';
import type { MetricSources } from '../metrics/definitions.js';
import type { RedisGateway } from '../redis-gateway.js';

export interface HttpLimits {
  /** Maximum client connections, including idle ones. Anonymous ones make room for new ones. */
  readonly connections: number;
  /** Time allowed for sending a whole request, including its body. */
  readonly receiveTimeoutMs: number;
  /** Memory for large request and response bodies, across all connections. */
  readonly bufferedBytes: number;
  /** Used when a request has no `timeout` parameter. */
  readonly defaultTimeoutMs: number;
}

export interface HttpServerOptions extends ApiDeps {
  /** Names accepted in the Host header besides `localhost` and IP addresses. `*` accepts any. */
  readonly allowedHosts: readonly string[];
  /** The version shown in the OpenAPI document. */
  readonly release: string;
  readonly limits: HttpLimits;
  /** Enables Upstash's REST protocol. */
  readonly redisGateway?: RedisGateway | undefined;
  /** Enables the monitoring routes. */
  readonly metricSources?: MetricSources;
}

export interface HttpServer {
  /** The bound host:port. */
  readonly address: string;
  /** Waits briefly for in-flight requests, then closes every connection. */
  close(): Promise<void>;
}
