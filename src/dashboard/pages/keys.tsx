import { useContext, useEffect, useRef, useState } from 'preact/hooks';
import type { KeyList } from '../../api/key-details.js';
import { request } from '../api.js';
import { Icon } from '../components/icon.js';
import {
  Button,
  DenialsContext,
  EmptyState,
  ErrorBanner,
  Loading,
  Pager,
  useDialog,
} from '../components/ui.js';
import { formatBytes } from '../format.js';
import { usePolling, useRoute, useShortcuts, useWatch } from '../hooks.js';
import { DATABASES, type KeysAddress, keysLink, parseKeysAddress } from '../keys/address.js';
import { type Bytes, fromBase64, fromText, percentEncode, toDisplay } from '../keys/bytes.js';
import { CreateDialog } from '../keys/dialogs.js';
import { KeyViewer, typeLabel, VALUE_VIEWS } from '../keys/key-viewer.js';

/** An ordered scan touches every shard, so the list refreshes slowly and waits for typing to end. */
const REFRESH_MS = 4000;
const TYPING_DELAY_MS = 150;
const FIRST_PAGE: string[] = [];

interface Search {
  readonly database: number;
  readonly prefix: string;
  readonly cursors: string[];
}

async function loadPage({ database, prefix, cursors }: Search) {
  const watchQuery = `prefix=${percentEncode(fromText(prefix))}&database=${database}`;
  const page = await request<KeyList>(`browse?${watchQuery}&cursor=${cursors.at(-1) ?? ''}`);
  const keys = page.keys.map((key) => {
    const name = fromBase64(key.base64);
    return { ...key, id: percentEncode(name), name };
  });
  return { keys, cursor: page.cursor, watchQuery };
}

/** The arrow keys select the adjacent key, or the first one from the search field. */
function moveSelection(event: KeyboardEvent): void {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step === undefined) return;
  event.preventDefault();
  const buttons = [...document.querySelectorAll<HTMLElement>('.key-list button')];
  const next = buttons[buttons.indexOf(event.target as HTMLElement) + step];
  next?.focus();
  next?.click();
}

export function KeysPage() {
  const { selected, database, prefix } = parseKeysAddress(useRoute());
  // Replacing the address keeps the arrow keys and typing from filling the browser's history.
  const update = (change: Partial<KeysAddress>) =>
    location.replace(
      keysLink({ ...parseKeysAddress(location.hash.split('/').slice(1)), ...change }),
    );
  const setSelected = (name: Bytes) => update({ selected: name });
  const listId = `${database} ${prefix}`;
  const [paging, setPaging] = useState({ listId, cursors: FIRST_PAGE });
  const cursors = paging.listId === listId ? paging.cursors : FIRST_PAGE;
  const [typedPrefix, setTypedPrefix] = useState(prefix);
  const denial = useContext(DenialsContext).create;
  const [dialog, openDialog] = useDialog();
  const create = () =>
    denial ?? openDialog(<CreateDialog database={database} onCreated={setSelected} />);
  const searchField = useRef<HTMLInputElement>(null);
  const load = () => loadPage({ database, prefix, cursors });
  const {
    data: page,
    error,
    refresh,
  } = usePolling(load, REFRESH_MS, [listId, cursors, dialog === null]);
  useShortcuts({ '/': () => searchField.current?.focus(), n: create });

  // A watch makes the cluster record every matching write, so large ranges are only polled.
  const fitsOnePage = page?.cursor === null && cursors.length === 0;
  useWatch(fitsOnePage ? page.watchQuery : null, refresh);
  const selectedId = selected && percentEncode(selected);
  const tabStop = page?.keys.find(({ id }) => id === selectedId) ?? page?.keys[0];

  const appliedPrefix = useRef(prefix);
  useEffect(() => {
    // The user may have typed on since their own prefix was applied.
    if (prefix !== appliedPrefix.current) setTypedPrefix(prefix);
    appliedPrefix.current = prefix;
  }, [prefix]);
  useEffect(() => {
    if (typedPrefix === appliedPrefix.current) return undefined;
    const timer = setTimeout(() => {
      appliedPrefix.current = typedPrefix;
      update({ prefix: typedPrefix });
    }, TYPING_DELAY_MS);
    return () => clearTimeout(timer);
  }, [typedPrefix]);

  return (
    <>
      <div class="toolbar">
        <div class="search">
          <Icon name="search" />
          <input
            ref={searchField}
            type="search"
            aria-label="Key prefix"
            placeholder="Search by prefix"
            value={typedPrefix}
            onKeyDown={moveSelection}
            onInput={(event) => setTypedPrefix(event.currentTarget.value)}
          />
          {typedPrefix === '' && <kbd>/</kbd>}
        </div>
        <select
          aria-label="Database"
          value={database}
          onChange={(event) =>
            update({ selected: null, database: event.currentTarget.selectedIndex })
          }
        >
          {DATABASES.map((index) => (
            <option key={index} value={index}>
              Database {index}
            </option>
          ))}
        </select>
        <Button class="primary" denial={denial} onClick={create}>
          New key
        </Button>
      </div>
      <div class="key-browser">
        <section class="card" aria-label="Key list">
          <ErrorBanner error={error} />
          {!page && !error && <Loading />}
          {page?.keys.length === 0 ? (
            <EmptyState icon="search" title={prefix === '' ? 'No keys here' : 'No matching keys'}>
              {prefix === '' ? (
                <>
                  Create one, or run <code>rkv set hello world</code>
                </>
              ) : (
                'Prefixes are case-sensitive and have no wildcards.'
              )}
            </EmptyState>
          ) : (
            <div class="key-list scroll" key={cursors.length}>
              {page?.keys.map(({ id, name, type, elements, storedBytes }) => (
                <button
                  key={id}
                  type="button"
                  tabIndex={id === tabStop?.id ? 0 : -1}
                  aria-current={id === selectedId}
                  onClick={() => setSelected(name)}
                  onKeyDown={moveSelection}
                >
                  <span class="mono">{toDisplay(name)}</span>
                  <small class="muted push">
                    {elements !== null && `${VALUE_VIEWS[type]?.describeLength(elements)} · `}
                    {storedBytes === null ? '–' : formatBytes(storedBytes)}
                  </small>
                  <span class={type === 'string' ? 'tag' : 'tag busy'}>{typeLabel(type)}</span>
                </button>
              ))}
            </div>
          )}
          <Pager
            cursors={cursors}
            next={page?.cursor ?? null}
            onChange={(next) => setPaging({ listId, cursors: next })}
          />
        </section>
        <section class="card" aria-label="Key details">
          {selected ? (
            <KeyViewer
              key={`${database} ${selectedId}`}
              database={database}
              name={selected}
              onChanged={refresh}
            />
          ) : (
            <EmptyState icon="keys" title="Select a key">
              Press <kbd>/</kbd> to search, <kbd>↓</kbd> to browse or <kbd>N</kbd> to create a key.
            </EmptyState>
          )}
        </section>
      </div>
      {dialog}
    </>
  );
}
