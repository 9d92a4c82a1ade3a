import { METRICS } from '../../src/server/metrics/definitions.js';
import { inlineCode, markdownTable } from '../lib/markdown.js';

/** Returns the Markdown blocks of docs/reference/metrics.md. */
export function metricReference(): string[] {
  return [
    'Every node serves these at `/metrics` on its HTTP port. Shard 0 is the metadata group, ' +
      '`peer` is a node ID, and `api` is `resp`, `grpc` or `http`. ' +
      '`index` is the name of an index, or its ID [if the user may not list it](../guide/monitoring.md#indexes).',
    markdownTable(
      ['Name', 'Type', 'Labels', 'Meaning'],
      METRICS.map(({ name, type, labels, help }) => [
        inlineCode(name),
        type,
        labels.join(', '),
        help,
      ]),
    ),
  ];
}
