/** Shows a key, in a way that depends on its data type. The contents come from `KeyInspector`. */
import { type ComponentChildren, createContext, Fragment } from 'preact';
import { useContext, useMemo, useState } from 'preact/hooks';
import type { BytesPreview, KeyDetails } from '../../api/key-details.js';
import type { ValueTypeName } from '../../api/value-types.js';
import { download, request } from '../api.js';
import {
  Button,
  DenialNote,
  EmptyState,
  ErrorBanner,
  Loading,
  Pager,
  Table,
  useDialog,
} from '../components/ui.js';
import { formatBytes, formatDuration, plural } from '../format.js';
import { usePolling, useWatch } from '../hooks.js';
import { fromBase64, percentEncode, toDisplay } from './bytes.js';
import { DeleteDialog, EditDialog, type KeyRef, type KeyVersion, keyPath } from './dialogs.js';
import { indentJson } from './indent-json.js';

const REFRESH_MS = 2000;
/** Whole values can have megabytes. A watch still reports their changes. */
const WHOLE_REFRESH_MS = 60_000;

/** Shows the whole of each value that is cut off. Null where that is not possible. */
const ShowWhole = createContext<(() => void) | null>(null);

interface ValueView {
  describeLength(length: number): string;
  render(contents: NonNullable<KeyDetails['contents']>): ComponentChildren;
}

export function Preview({
  base64,
  totalBytes,
  format = toDisplay,
}: BytesPreview & { format?: typeof toDisplay }) {
  const showWhole = useContext(ShowWhole);
  const [text, omitted] = useMemo(() => {
    const bytes = fromBase64(base64);
    return [format(bytes), totalBytes - bytes.length] as const;
  }, [base64, totalBytes, format]);
  if (omitted === 0) return <>{text}</>;
  const more = `${formatBytes(omitted)} more`;
  return (
    <>
      {text}
      {showWhole ? (
        <button type="button" class="tag link" onClick={showWhole}>
          Show {more}
        </button>
      ) : (
        <span class="tag">{more}</span>
      )}
    </>
  );
}

/** @param narrowColumn - Keeps the width of its contents, up to a limit, however long the other column is. */
const collectionView = (
  elementNoun: string,
  columns: readonly string[],
  narrowColumn = 0,
): ValueView => ({
  describeLength: (length) => plural(length, elementNoun),
  render: ({ elements }) => (
    <Table columns={columns}>
      {elements.map((cells, row) => (
        <tr key={row}>
          {cells.map((cell, i) => (
            <td key={columns[i]} class="mono wrap">
              <div class={i === narrowColumn ? 'narrow' : undefined}>
                <Preview {...cell} />
              </div>
            </td>
          ))}
        </tr>
      ))}
    </Table>
  ),
});

export const VALUE_VIEWS: Readonly<Record<string, ValueView>> = {
  string: {
    describeLength: formatBytes,
    render: ({ elements }) => (
      <pre class="scroll">
        <Preview {...elements[0]![0]!} />
      </pre>
    ),
  },
  'ReJSON-RL': {
    describeLength: formatBytes,
    render: ({ elements }) => (
      <pre class="scroll">
        <Preview {...elements[0]![0]!} format={indentJson} />
      </pre>
    ),
  },
  hash: collectionView('field', ['Field', 'Value']),
  list: collectionView('element', ['Index', 'Value']),
  set: collectionView('member', ['Member'], -1),
  zset: collectionView('member', ['Member', 'Score'], 1),
  stream: collectionView('message', ['ID', 'Fields']),
} satisfies Record<ValueTypeName, ValueView>;

export const typeLabel = (type: string): string => (type === 'ReJSON-RL' ? 'JSON' : type);

type LoadedKey = KeyDetails & KeyVersion & { readonly cursor: string };

async function loadKey(
  { database, name }: KeyRef,
  isWhole: boolean,
  cursor = '0',
): Promise<LoadedKey> {
  const details = await request<KeyDetails>(
    `inspect?key=${percentEncode(name)}&database=${database}&cursor=${cursor}&whole=${isWhole}`,
  );
  return {
    ...details,
    cursor,
    database,
    name,
    expiresAt: details.ttlMs === null ? null : Date.now() + details.ttlMs,
  };
}

/** Shows one key and follows its changes. Remount it to show a different key. */
export function KeyViewer({ database, name, onChanged }: KeyRef & { onChanged(): void }) {
  const [cursors, setCursors] = useState<string[]>([]);
  const [isWhole, setIsWhole] = useState(false);
  const [dialog, openDialog] = useDialog(onChanged);
  const { data, error, refresh } = usePolling(
    () => loadKey({ database, name }, isWhole, cursors.at(-1)),
    isWhole ? WHOLE_REFRESH_MS : REFRESH_MS,
    [cursors, dialog === null],
  );
  useWatch(`key=${percentEncode(name)}&database=${database}`, refresh);

  const [downloadError, setDownloadError] = useState<Error | null>(null);

  function save(): void {
    setDownloadError(null);
    download(keyPath({ database, name }), toDisplay(name)).catch(setDownloadError);
  }

  function renderKey(details: LoadedKey) {
    const { type, revision, storedBytes, ttlMs, contents, denials } = details;
    const view = VALUE_VIEWS[type];
    const value = type === 'string' ? fromBase64(contents!.elements[0]![0]!.base64) : null;
    return (
      <>
        <header>
          <h2 class="mono">{toDisplay(name)}</h2>
          <div class="actions">
            {(value || type === 'ReJSON-RL') && <Button onClick={save}>Download</Button>}
            {value && value.length === contents?.length && (
              <Button
                denial={denials.edit}
                onClick={() => openDialog(<EditDialog target={details} value={value} />)}
              >
                Edit
              </Button>
            )}
            <Button
              denial={denials.delete}
              onClick={() => openDialog(<DeleteDialog target={details} />)}
            >
              Delete
            </Button>
          </div>
        </header>
        <dl>
          <dt>Type</dt>
          <dd class="sentence">{typeLabel(type)}</dd>
          <dt>Length</dt>
          <dd>{view && contents ? view.describeLength(contents.length) : '–'}</dd>
          <dt>Stored</dt>
          <dd>{storedBytes === null ? '–' : formatBytes(storedBytes)}</dd>
          <dt>Revision</dt>
          <dd>{revision}</dd>
          <dt>Expires</dt>
          <dd>{ttlMs === null ? 'Never' : `In ${formatDuration(ttlMs)}`}</dd>
        </dl>
        {view && contents ? (
          // A new element for each page, so that it opens at its top.
          <Fragment key={details.cursor}>
            <ShowWhole value={() => setIsWhole(true)}>{view.render(contents)}</ShowWhole>
          </Fragment>
        ) : (
          <EmptyState icon="code" title="No preview for this type">
            Use a Redis client to read it.
          </EmptyState>
        )}
        <Pager cursors={cursors} next={contents?.cursor ?? null} onChange={setCursors} />
        <DenialNote denial={denials.delete ?? denials.edit} />
      </>
    );
  }

  const isMissing = error?.code === 'NOT_FOUND';
  return (
    <>
      {isMissing ? (
        <EmptyState icon="keys" title="This key does not exist">
          It may have been deleted, or have expired.
        </EmptyState>
      ) : (
        <ErrorBanner error={error ?? downloadError} />
      )}
      {data && !isMissing && renderKey(data)}
      {!data && !error && <Loading />}
      {dialog}
    </>
  );
}
