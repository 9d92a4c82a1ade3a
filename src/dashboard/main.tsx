/** The web dashboard: navigation, theme and connection state around the pages. */
import { render } from 'preact';
import { useEffect } from 'preact/hooks';
import type { Denials } from '../api/key-details.js';
import { currentLogin, signOut } from './api.js';
import { Icon } from './components/icon.js';
import { Badge, Banner, DenialsContext, EmptyState, Loading } from './components/ui.js';
import { type Cluster, useCluster, useResource, useRoute, useShortcuts } from './hooks.js';
import { CommandsPage, JobsPage } from './pages/activity.js';
import { ClientsPage, SlowlogPage } from './pages/diagnostics.js';
import { IndexesPage } from './pages/indexes.js';
import { KeysPage } from './pages/keys.js';
import { LoginPage } from './pages/login.js';
import { MetricsPage } from './pages/metrics.js';
import { OverviewPage } from './pages/overview.js';
import { ShardsPage } from './pages/shards.js';
import { UsagePage } from './pages/usage.js';

const PAGES = [
  { id: 'overview', title: 'Overview', Content: OverviewPage },
  { id: 'shards', title: 'Shards', Content: ShardsPage },
  { id: 'keys', title: 'Keys', Content: KeysPage },
  { id: 'indexes', title: 'Indexes', Content: IndexesPage },
  { id: 'jobs', title: 'Jobs', Content: JobsPage },
  { id: 'commands', title: 'Commands', Content: CommandsPage },
  { id: 'slowlog', title: 'Slow log', Content: SlowlogPage },
  { id: 'clients', title: 'Clients', Content: ClientsPage },
  { id: 'usage', title: 'Usage', Content: UsagePage },
] as const;
/** It is listed among the tools, and has no shortcut. */
const METRICS_PAGE = { id: 'metrics', title: 'Metrics', Content: MetricsPage } as const;

const SHORTCUTS = {
  ...Object.fromEntries(PAGES.map(({ id }, i) => [i + 1, () => location.assign(`#/${id}`)])),
  t: toggleTheme,
};

const DENIALS_REFRESH_MS = 10_000;
const THEME_SETTING = 'rkv-theme';
const prefersDark = matchMedia('(prefers-color-scheme: dark)');

function applyTheme(): void {
  document.documentElement.dataset.theme =
    localStorage.getItem(THEME_SETTING) ?? (prefersDark.matches ? 'dark' : 'light');
}

function toggleTheme(): void {
  const isDark = document.documentElement.dataset.theme === 'dark';
  localStorage.setItem(THEME_SETTING, isDark ? 'light' : 'dark');
  applyTheme();
}

function Sidebar({ current }: { current: string }) {
  const login = currentLogin();
  return (
    <aside class="sidebar">
      <div class="brand">
        <img src="assets/logo.svg" alt="" width={28} height={28} />
        rkv
      </div>
      <nav aria-label="Pages">
        {PAGES.map(({ id, title }, i) => (
          <a key={id} href={`#/${id}`} aria-current={id === current ? 'page' : undefined}>
            <Icon name={id} />
            {title}
            <kbd>{i + 1}</kbd>
          </a>
        ))}
      </nav>
      <nav aria-label="Tools" class="tools">
        <a href="#/metrics" aria-current={current === METRICS_PAGE.id ? 'page' : undefined}>
          <Icon name="metrics" />
          Metrics
        </a>
        <a href="openapi.json">
          <Icon name="code" />
          OpenAPI
        </a>
        <button type="button" onClick={toggleTheme}>
          <Icon name="theme" />
          Theme<kbd>T</kbd>
        </button>
        {login && (
          <button type="button" onClick={signOut}>
            <Icon name="signOut" />
            Sign out {login.user}
          </button>
        )}
      </nav>
    </aside>
  );
}

function DisconnectedBanner({ status, updatedAt }: Cluster) {
  const others = status.nodes.filter(
    ({ state, addresses: { http } }) => state !== 'down' && http !== null && http !== location.host,
  );
  return (
    <Banner tone="bad" role="alert">
      <p>
        <strong>Lost the connection to {location.host}.</strong> Retrying. This data is from{' '}
        {new Date(updatedAt).toLocaleTimeString()}.
      </p>
      {others.slice(0, 3).map(({ id, addresses }) => (
        <a key={id} class="button" href={`//${addresses.http}/${location.hash}`}>
          Open node {id}
        </a>
      ))}
    </Banner>
  );
}

function App() {
  const [pageId] = useRoute();
  const { id, title, Content } =
    [...PAGES, METRICS_PAGE].find((page) => page.id === pageId) ?? PAGES[0];
  const { data: cluster, error } = useCluster();
  const { name = 'rkv', health = 'connecting' } = cluster?.status.cluster ?? {};
  const { data: denials } = useResource<Denials>('denials', DENIALS_REFRESH_MS);
  useShortcuts(SHORTCUTS);
  useEffect(() => {
    document.title = `${title} · ${name}`;
  }, [title, name]);
  if (error?.code === 'UNAUTHENTICATED' || pageId === 'login') return <LoginPage />;
  return (
    <>
      <Sidebar current={id} />
      <main>
        <header class="page-header">
          <h1>
            <span class="muted">{name} / </span>
            {title}
          </h1>
          <span role="status" aria-label="Cluster health">
            <Badge state={error ? 'disconnected' : health} />
          </span>
          <span class="muted push">{location.host}</span>
        </header>
        {cluster && error && <DisconnectedBanner {...cluster} />}
        {cluster && (
          <div class={error ? 'page stale' : 'page'}>
            <DenialsContext value={denials ?? { administer: null, create: null }}>
              <Content {...cluster} />
            </DenialsContext>
          </div>
        )}
        {!cluster && error && (
          <EmptyState icon="alert" title="Cannot load the cluster">
            Retrying: {error.message}.
          </EmptyState>
        )}
        {!cluster && !error && <Loading />}
      </main>
    </>
  );
}

applyTheme();
prefersDark.addEventListener('change', applyTheme);
render(<App />, document.getElementById('app')!);
