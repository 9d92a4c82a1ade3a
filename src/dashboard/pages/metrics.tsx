import { loadMetrics } from '../api.js';
import { Card, ErrorBanner, Loading } from '../components/ui.js';
import { usePolling } from '../hooks.js';

const REFRESH_MS = 15_000;

/** Shows this node's `/metrics`, which a plain link would request without the login. */
export function MetricsPage() {
  const { data, error } = usePolling(loadMetrics, REFRESH_MS);
  return (
    <Card title="Prometheus metrics" aside={<code>{location.host}/metrics</code>}>
      <ErrorBanner error={error} />
      {data !== null && <pre>{data}</pre>}
      {data === null && !error && <Loading />}
    </Card>
  );
}
