/** The secondary indexes, with the schema of one of them and a query box. */
import { useEffect, useRef, useState } from 'preact/hooks';
import {
  type IndexDetails,
  type IndexFailure,
  MATCHES_PER_PAGE,
  type SearchPage,
} from '../../api/index-details.js';
import { MAX_SEARCH_RESULTS } from '../../api/search.js';
import type { IndexStatus } from '../../api/status.js';
import { type ApiError, currentLogin, request } from '../api.js';
import { Icon } from '../components/icon.js';
import {
  Badge,
  Banner,
  Button,
  Card,
  EmptyState,
  ErrorBanner,
  Loading,
  Table,
} from '../components/ui.js';
import { formatBytes, formatCount, plural } from '../format.js';
import { type Cluster, useResource, useRoute, useShortcuts } from '../hooks.js';
import { keysLink } from '../keys/address.js';
import { fromBase64, toDisplay } from '../keys/bytes.js';
import { Preview } from '../keys/key-viewer.js';

const DETAILS_REFRESH_MS = 10_000;
const EXAMPLE_INDEX = `rkv exec FT.CREATE orders ON JSON PREFIX 1 order: SCHEMA \\
  '$.status' AS status TAG '$.total' AS total NUMERIC`;

/** It is kept in the location, so that the browser's Back button returns from a key to the results. */
interface Search {
  readonly index: string;
  readonly query: string;
  /** An attribute in base64, or empty to sort by relevance. */
  readonly sortBy: string;
  readonly order: string;
  readonly offset: string;
}

const NEW_SEARCH = { query: '', sortBy: '', order: 'asc', offset: '0' };
const searchLink = (search: Search): string => `#/indexes/${new URLSearchParams({ ...search })}`;
const display = (base64: string): string => toDisplay(fromBase64(base64));

const KeyLink = ({ base64 }: { base64: string }) => (
  <a class="link mono" href={keysLink({ selected: fromBase64(base64), database: 0 })}>
    {display(base64)}
  </a>
);

function Progress({ name, state, progress, fillingNodes }: IndexStatus) {
  if (state === 'unknown') return <span class="muted">A shard has not reported</span>;
  if (state === 'ready') {
    const nodes = `node${fillingNodes.length === 1 ? '' : 's'} ${fillingNodes.join(', ')}`;
    return <span class="muted">{fillingNodes.length ? `Still filling on ${nodes}` : 'Done'}</span>;
  }
  return (
    <>
      <progress value={progress} aria-label={`Progress of ${name}`} />
      {Math.floor(progress * 100)}%
    </>
  );
}

const IndexList = ({
  all,
  selected,
}: {
  all: readonly IndexStatus[];
  selected?: IndexStatus | undefined;
}) => (
  <Card title="Indexes" aside={<span class="muted">Sizes count one replica of each shard</span>}>
    <Table columns={['Index', 'State', 'Documents', 'Failures', 'Pending', 'Size', 'Backfill']}>
      {all.map((index) => (
        <tr key={index.id} aria-current={index === selected}>
          <th>
            <a class="link" href={searchLink({ ...NEW_SEARCH, index: index.name })}>
              {index.name || '(empty)'}
            </a>
          </th>
          <td>
            <Badge state={index.state} />
          </td>
          <td>{formatCount(index.documents)}</td>
          <td>{formatCount(index.failures)}</td>
          <td>{formatCount(index.pendingKeys)}</td>
          <td>{formatBytes(index.bytes)}</td>
          <td>
            <Progress {...index} />
          </td>
        </tr>
      ))}
    </Table>
  </Card>
);

function FailureBanner({ id, failures }: IndexStatus) {
  const { data } = useResource<IndexFailure>(`index/failure?id=${id}`, DETAILS_REFRESH_MS);
  return (
    <Banner tone="warn">
      <p>
        <strong>{plural(failures, 'document')} could not be indexed.</strong> No query finds{' '}
        {failures === 1 ? 'it' : 'them'}.{' '}
        {data && (
          <>
            See <KeyLink base64={data.key} />: {data.reason}
          </>
        )}
      </p>
    </Banner>
  );
}

function SchemaCard({ on, prefixes, fields }: IndexDetails) {
  const patterns = prefixes.map((prefix) => `${prefix && display(prefix)}*`).join(', ');
  const scope = (
    <span class="muted wrap">
      {on === 'JSON' ? 'JSON documents' : 'Hashes'} at <code>{patterns}</code>
    </span>
  );
  return (
    <Card title="Schema" aside={scope}>
      <Table columns={['Field', 'Type', on === 'JSON' ? 'Path' : 'Hash field', 'Options']}>
        {fields.map(({ attribute, type, identifier, options }) => (
          <tr key={attribute}>
            <th class="mono">@{display(attribute)}</th>
            <td>
              <span class="tag busy flush">{type}</span>
            </td>
            <td class="mono">{display(identifier)}</td>
            <td class="muted">{options.join(', ') || '–'}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

const EXAMPLE_CONDITIONS = {
  TAG: '{value}',
  TEXT: 'word',
  NUMERIC: '[100 +inf]',
  GEO: '[2.35 48.86 10 km]',
};

/** A query that shows the syntax for the index's own fields. */
function exampleQuery({ fields }: IndexDetails): string {
  const conditions = Object.entries(EXAMPLE_CONDITIONS).flatMap(([type, condition]) => {
    const field = fields.find((candidate) => candidate.type === type);
    return field
      ? `@${display(field.attribute).replace(/[^\w\P{ASCII}]/gu, '\\$&')}:${condition}`
      : [];
  });
  return conditions.slice(0, 3).join(' ') || '*';
}

/** Finds a condition that lacks the braces or brackets of its field's type. */
function syntaxHint({ fields }: IndexDetails, query: string): string | null {
  for (const [, name, value = ''] of query.matchAll(/@([^\s:]+):\s*([^\s{[(][^\s)]*)/g)) {
    const type = fields.find(({ attribute }) => display(attribute) === name)?.type;
    if (type === 'TAG')
      return `@${name} is a TAG field, so its value needs braces: @${name}:{${value}}`;
    if (type === 'NUMERIC' || type === 'GEO')
      return `@${name} is a ${type} field, so it needs brackets: @${name}:${EXAMPLE_CONDITIONS[type]}`;
  }
  return null;
}

/** Runs a search once, and again on `rerun`. It is not polled, since a query can be expensive. */
function useSearch(
  { id, state, documents }: IndexStatus,
  { query, sortBy, order, offset }: Search,
) {
  const path = `index/search?${[
    `id=${id}`,
    `query=${encodeURIComponent(query || '*')}`,
    `sortBy=${encodeURIComponent(sortBy)}`,
    `order=${encodeURIComponent(order)}`,
    `offset=${encodeURIComponent(offset)}`,
  ].join('&')}`;
  const [runs, setRuns] = useState(0);
  const [outcome, setOutcome] = useState<{ page?: SearchPage; error?: ApiError }>({});
  const [isBusy, setIsBusy] = useState(true);
  const isFilling = state === 'filling';
  const isEmpty = documents === 0;
  useEffect(() => {
    if (isFilling) return undefined;
    let isCurrent = true;
    setIsBusy(true);
    setOutcome(({ page }) => (page ? { page } : {}));
    void request<SearchPage>(path)
      .then(
        (page) => ({ page }),
        (error: ApiError) => ({ error }),
      )
      .then((next) => {
        if (!isCurrent) return;
        setOutcome(next);
        setIsBusy(false);
      });
    return () => {
      isCurrent = false;
    };
  }, [path, query, runs, isFilling, isEmpty]);
  return { ...outcome, isBusy, isFilling, rerun: () => setRuns(runs + 1) };
}

function Matches({ page, search }: { page: SearchPage; search: Search }) {
  const offset = Number(search.offset);
  const end = offset + page.matches.length;
  function goTo(next: number): void {
    location.assign(searchLink({ ...search, offset: `${next}` }));
    document.querySelector('[aria-label="Query"]')?.scrollIntoView();
  }
  if (page.total === 0) {
    return (
      <EmptyState icon="search" title="No matches">
        {['', '*'].includes(search.query)
          ? 'The index has no documents. Write a key with one of its prefixes.'
          : 'A document must satisfy all conditions. Separate alternatives with |.'}
      </EmptyState>
    );
  }
  return (
    <>
      <Table columns={['Key', ...page.columns.map(display)]}>
        {page.matches.map(({ key, values }) => (
          <tr key={key}>
            <th>
              <KeyLink base64={key} />
            </th>
            {values.map((value, i) => (
              <td key={page.columns[i]} class={value ? 'mono clip' : 'muted'}>
                {value ? <Preview {...value} /> : '–'}
              </td>
            ))}
          </tr>
        ))}
      </Table>
      <footer class="pager">
        <span class="muted" role="status">
          {end > offset ? `${formatCount(offset + 1)}–${formatCount(end)}` : 'Past the last'} of{' '}
          {formatCount(page.total)}
        </span>
        <Button
          class="push"
          disabled={offset === 0}
          onClick={() => goTo(Math.max(0, offset - MATCHES_PER_PAGE))}
        >
          Previous
        </Button>
        <Button
          disabled={end >= Math.min(page.total, MAX_SEARCH_RESULTS)}
          onClick={() => goTo(end)}
        >
          Next
        </Button>
      </footer>
    </>
  );
}

function Query(props: { index: IndexStatus; details: IndexDetails; search: Search }) {
  const { index, details, search } = props;
  const { page, error, isBusy, isFilling, rerun } = useSearch(index, search);
  const [typed, setTyped] = useState(search.query);
  useEffect(() => setTyped(search.query), [search.query]);
  const hint = (error || page?.total === 0) && !isBusy ? syntaxHint(details, search.query) : null;
  const field = useRef<HTMLInputElement>(null);
  useShortcuts({ '/': () => field.current?.focus() });

  function run(change: Partial<Search>): void {
    const link = searchLink({ ...search, query: typed.trim() || '*', offset: '0', ...change });
    if (link === searchLink(search)) rerun();
    else location.assign(link);
  }
  function submit(event: Event): void {
    event.preventDefault();
    run({});
  }

  return (
    <Card title="Query" aside={<span class="muted">FT.SEARCH {index.name}</span>}>
      <form class="toolbar" onSubmit={submit}>
        <div class="search">
          <Icon name="search" />
          <input
            ref={field}
            class="mono"
            type="search"
            aria-label="Search query"
            placeholder={exampleQuery(details)}
            spellcheck={false}
            autocapitalize="off"
            value={typed}
            onInput={(event) => setTyped(event.currentTarget.value)}
          />
          {typed === '' && <kbd>/</kbd>}
        </div>
        <select
          aria-label="Sort by"
          value={search.sortBy}
          onChange={(event) => run({ sortBy: event.currentTarget.value })}
        >
          <option value="">By relevance</option>
          {details.fields
            .filter(({ type }) => type !== 'VECTOR' && type !== 'GEO')
            .map(({ attribute }) => (
              <option key={attribute} value={attribute}>
                By {display(attribute)}
              </option>
            ))}
        </select>
        {search.sortBy !== '' && (
          <select
            aria-label="Order"
            value={search.order}
            onChange={(event) => run({ order: event.currentTarget.value })}
          >
            <option value="asc">Ascending</option>
            <option value="desc">Descending</option>
          </select>
        )}
        <Button type="submit" class="primary">
          Search
        </Button>
      </form>
      {isFilling && (
        <EmptyState icon="jobs" title="This index is still filling">
          It never gives a partial answer. The query runs as soon as the index is ready.
        </EmptyState>
      )}
      {!isFilling && (
        <>
          <ErrorBanner error={error ?? null} />
          {hint && <p class="note muted">{hint}</p>}
          {!page && !error && <Loading />}
          {page && (
            <div aria-busy={isBusy}>
              <Matches page={page} search={search} />
            </div>
          )}
        </>
      )}
    </Card>
  );
}

/** Remount it to show a different index. */
function SelectedIndex({ index, search }: { index: IndexStatus; search: Search }) {
  const { data, error } = useResource<IndexDetails>(`index?id=${index.id}`, DETAILS_REFRESH_MS);
  if (data === null) return error ? <ErrorBanner error={error} /> : <Loading />;
  return (
    <>
      {index.failures > 0 && <FailureBanner {...index} />}
      <SchemaCard {...data} />
      <Query index={index} details={data} search={search} />
    </>
  );
}

export function IndexesPage({ status: { indexes = [] } }: Cluster) {
  const [, parameters] = useRoute();
  const wanted = Object.fromEntries(new URLSearchParams(parameters));
  const named = indexes.find(({ name }) => name === wanted.index);
  if (wanted.index !== undefined && named === undefined) {
    return (
      <>
        <ErrorBanner
          error={{
            message: `there is no index '${wanted.index}'${currentLogin() ? ' that you may search' : ''}.`,
          }}
        />
        {indexes.length > 0 && <IndexList all={indexes} />}
      </>
    );
  }
  const index = named ?? indexes[0];
  if (index === undefined) {
    return (
      <section class="card" aria-label="Indexes">
        <EmptyState icon="indexes" title="No indexes yet">
          An index finds hashes or JSON documents by their fields.
          {currentLogin() && ' You see only the indexes whose keys you may read.'} To create one:
          <code class="example">{EXAMPLE_INDEX}</code>
        </EmptyState>
      </section>
    );
  }
  const search = { ...NEW_SEARCH, ...(named && wanted), index: index.name };
  return (
    <>
      <IndexList all={indexes} selected={index} />
      <SelectedIndex key={index.id} index={index} search={search} />
    </>
  );
}
