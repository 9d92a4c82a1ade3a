/** What fills the disk, as in `rkv usage`. The address holds the opened prefix: `#/usage/PREFIX/DATABASE`. */
import { useEffect, useState } from 'preact/hooks';
import { type Amount, collectUsage, type UsagePage as Page, type Usage } from '../../api/usage.js';
import { type ApiError, request } from '../api.js';
import { Icon } from '../components/icon.js';
import { Button, Card, EmptyState, ErrorBanner, Table } from '../components/ui.js';
import { formatBytes, formatCount, formatPercent, plural } from '../format.js';
import { useRoute } from '../hooks.js';
import { DATABASES, keysLink } from '../keys/address.js';
import {
  fromAddress,
  fromLatin1,
  fromText,
  percentEncode,
  toAddress,
  toDisplay,
  toLatin1,
} from '../keys/bytes.js';
import { typeLabel } from '../keys/key-viewer.js';

const ROWS = 20;

const display = (name: string): string => toDisplay(fromLatin1(name));
const inDatabase = (database: number) =>
  database !== 0 && <span class="tag">database {database}</span>;
const usageLink = (prefix: string, database: number | ''): string =>
  `#/usage/${toAddress(fromLatin1(prefix))}/${database}`;

/** Reads all keys once, and again on `rerun`. Leaving the page stops it. */
function useUsage(prefix: string, database: string) {
  const [runs, setRuns] = useState(0);
  const [state, setState] = useState<{
    usage?: Usage;
    error?: ApiError;
    keys?: number;
    fraction?: number;
  }>({});
  useEffect(() => {
    let isCurrent = true;
    const encode = (text: string): string => percentEncode(fromLatin1(text));
    const readPage = (database: number, cursor: string): Promise<Page> =>
      isCurrent
        ? request(`usage?database=${database}&prefix=${encode(prefix)}&cursor=${encode(cursor)}`)
        : Promise.reject(new Error('the page was left'));
    const show = (next: typeof state): void => {
      if (isCurrent) setState(next);
    };
    show({});
    const databases = database === '' ? DATABASES : [Number(database)];
    collectUsage({ databases, prefix, limit: ROWS }, readPage, show).then(
      (usage) => show({ usage }),
      (error: ApiError) => show({ error }),
    );
    return () => {
      isCurrent = false;
    };
  }, [prefix, database, runs]);
  return { ...state, rerun: () => setRuns(runs + 1) };
}

function Report({ usage }: { usage: Usage }) {
  const size = (bytes: number) => (
    <>
      <td>{formatBytes(bytes)}</td>
      <td>
        <progress value={bytes} max={usage.bytes} aria-label="Share" />
        {formatPercent((100 * bytes) / usage.bytes)}
      </td>
    </>
  );
  const amount = ({ keys, bytes }: Amount) => (
    <>
      <td>{formatCount(keys)}</td>
      {size(bytes)}
    </>
  );
  const total = `${plural(usage.keys, 'key')} · ${formatBytes(usage.bytes)} in each replica, before compression`;
  return (
    <>
      <Card title="By prefix" aside={<span class="muted">{total}</span>}>
        <Table columns={['Prefix', 'Keys', 'Size', 'Share']}>
          {usage.prefixes.map((row) => (
            <tr key={`${row.database} ${row.prefix}`}>
              <th class="wrap">
                <a class="link mono" href={usageLink(row.prefix, row.database)}>
                  {display(row.prefix)}
                </a>
                {inDatabase(row.database)}
              </th>
              {amount(row)}
            </tr>
          ))}
          {usage.rest.keys > 0 && (
            <tr>
              <th class="muted">Other keys</th>
              {amount(usage.rest)}
            </tr>
          )}
        </Table>
        {!usage.isExact && (
          <p class="note muted">
            There are too many prefixes to count exactly, so their amounts are lower bounds.
          </p>
        )}
      </Card>
      <Card title="By type">
        <Table columns={['Type', 'Keys', 'Size', 'Share']}>
          {usage.types.map((row) => (
            <tr key={row.type}>
              <th class="sentence">{typeLabel(row.type)}</th>
              {amount(row)}
            </tr>
          ))}
        </Table>
      </Card>
      <Card title="Largest keys">
        <Table columns={['Key', 'Type', 'Size', 'Share']}>
          {usage.largest.map(({ database, key, type, bytes }) => (
            <tr key={`${database} ${key}`}>
              <th class="wrap">
                <a class="link mono" href={keysLink({ selected: fromLatin1(key), database })}>
                  {display(key)}
                </a>
                {inDatabase(database)}
              </th>
              <td class="sentence">{typeLabel(type)}</td>
              {size(bytes)}
            </tr>
          ))}
        </Table>
      </Card>
    </>
  );
}

export function UsagePage() {
  const [, encoded = '', database = ''] = useRoute();
  const prefix = toLatin1(fromAddress(encoded));
  const { usage, error, keys = 0, fraction = 0, rerun } = useUsage(prefix, database);
  const shownPrefix = prefix && display(prefix);

  function submit(event: Event): void {
    event.preventDefault();
    const typed = `${new FormData(event.target as HTMLFormElement).get('prefix')}`;
    if (typed === shownPrefix) rerun();
    else location.assign(usageLink(toLatin1(fromText(typed)), ''));
  }

  return (
    <>
      <form class="toolbar" onSubmit={submit}>
        <div class="search">
          <Icon name="search" />
          <input
            key={prefix}
            name="prefix"
            type="search"
            aria-label="Key prefix"
            placeholder="All keys"
            defaultValue={shownPrefix}
          />
        </div>
        {(prefix !== '' || database !== '') && (
          <a class="button" href="#/usage">
            All keys
          </a>
        )}
        <Button type="submit" class="primary">
          Measure
        </Button>
      </form>
      <ErrorBanner error={error ?? null} />
      {error?.code === 'NOT_ALLOWED' && (
        <p class="muted">Enter a prefix whose keys you may read.</p>
      )}
      {!usage && !error && (
        <p class="muted" role="status">
          <progress value={fraction} aria-label="Progress" />
          {plural(keys, 'key')} so far
        </p>
      )}
      {usage?.keys === 0 && (
        <EmptyState icon="keys" title="No keys here">
          Nothing takes any space.
        </EmptyState>
      )}
      {usage && usage.keys > 0 && <Report usage={usage} />}
    </>
  );
}
