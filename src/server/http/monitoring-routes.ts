/** The health checks, the Prometheus endpoint and the history behind the dashboard's charts. */
import { Type } from '@sinclair/typebox';
import { Registry } from 'prom-client';
import { RkvError } from '../../common/errors.js';
import { LatencyHistogram } from '../../common/metrics.js';
import type { MetricSources } from '../metrics/definitions.js';
import { renderMetrics, sampleEventLoop } from '../metrics/exporter.js';
import { type App, responses } from './schema.js';

export function addHealthRoutes(app: App, isReady: () => boolean): void {
  const health = { tags: ['Health'], response: responses(Type.Object({ status: Type.String() })) };

  app.get('/livez', {
    config: { anyHost: true },
    schema: { ...health, operationId: 'live', summary: 'Check that the process responds' },
    handler: async () => ({ status: 'ok' }),
  });

  app.get('/readyz', {
    config: { anyHost: true },
    schema: { ...health, operationId: 'ready', summary: 'Check that the node can serve every key' },
    async handler() {
      if (isReady()) return { status: 'ok' };
      throw new RkvError(
        'NOT_READY',
        'this node is catching up, a shard has no leader, or most nodes are unreachable',
        { hint: 'GET /v1/status' },
      );
    },
  });
}

export function addMonitoringRoutes(app: App, sources: MetricSources): void {
  const eventLoopDelay = new LatencyHistogram();
  app.server.once('listening', () => {
    app.server.once('close', sampleEventLoop(sources.clock, eventLoopDelay).stop);
    app.server.once('close', sources.history.start().stop);
  });

  app.get('/v1/history', { schema: { hide: true } }, async () => {
    await app.scheduler.nextSlice();
    return sources.history.get();
  });

  app.get('/metrics', {
    config: { anyHost: true },
    schema: {
      tags: ['Monitoring'],
      operationId: 'metrics',
      summary: "Get this node's metrics in the Prometheus text format",
      response: responses({ content: { 'text/plain': { schema: Type.String() } } }),
    },
    async handler({ caller }, reply) {
      await app.scheduler.nextSlice();
      reply.type(Registry.PROMETHEUS_CONTENT_TYPE);
      return renderMetrics(sources, eventLoopDelay, caller);
    },
  });
}
