/** Shows a key, in a way that depends on its data type. The contents come from `KvService.inspect`. */
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { BytesPreview, KeyDetails } from '../../api/key-details.js';
import { download, request } from '../api.js';
import {
  Button,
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

interface ValueView {
  describeLength(length: number): string;
  render(contents: NonNullable<KeyDetails['contents']>): ComponentChildren;
}

export function Preview({
  base64,
  totalBytes,
  format = toDisplay,
}: BytesPreview & { format?: typeof toDisplay }) {
  const bytes = fromBase64(base64);
  const omitted = totalBytes - bytes.length;
  return (
    <>
      {format(bytes)}
      {omitted > 0 && <span class="tag">{formatBytes(omitted)} more</span>}
    </>
  );
}

const collectionView = (elementNoun: string, columns: readonly string[]): ValueView => ({
  describeLength: (length) => plural(length, elementNoun),
  render: ({ elements }) => (
    <Table columns={columns}>
      {elements.map((cells, row) => (
        <tr key={row}>
          {cells.map((cell, i) => (
            <td key={columns[i]} class="mono wrap">
              <Preview {...cell} />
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
  set: collectionView('member', ['Member']),
  zset: collectionView('member', ['Member', 'Score']),
  stream: collectionView('message', ['ID', 'Fields']),
};

export const typeLabel = (type: string): string => (type === 'ReJSON-RL' ? 'JSON' : type);

async function loadKey({ database, name }: KeyRef, cursor = '0'): Promise<KeyDetails & KeyVersion> {
  const details = await request<KeyDetails>(
    `inspect?key=${percentEncode(name)}&database=${database}&cursor=${cursor}`,
  );
  return {
    ...details,
    database,
    name,
    expiresAt: details.ttlMs === null ? null : Date.now() + details.ttlMs,
  };
}

/** Shows one key and follows its changes. Remount it to show a different key. */
export function KeyViewer({ database, name, onChanged }: KeyRef & { onChanged(): void }) {
  const [cursors, setCursors] = useState<string[]>([]);
  const [dialog, openDialog] = useDialog(onChanged);
  const { data, error, refresh } = usePolling(
    () => loadKey({ database, name }, cursors.at(-1)),
    REFRESH_MS,
    [cursors, dialog === null],
  );
  useWatch(`key=${percentEncode(name)}&database=${database}`, refresh);

  const [downloadError, setDownloadError] = useState<Error | null>(null);

  function save(): void {
    setDownloadError(null);
    download(keyPath({ database, name }), toDisplay(name)).catch(setDownloadError);
  }

  function renderKey(details: KeyDetails & KeyVersion) {
    const { type, revision, storedBytes, ttlMs, contents } = details;
    const view = VALUE_VIEWS[type];
    const value = type === 'string' ? fromBase64(contents!.elements[0]![0]!.base64) : null;
    return (
      <>
        <header>
          <h2 class="mono">{toDisplay(name)}</h2>
          <div class="actions">
            {value && <Button onClick={save}>Download</Button>}
            {value && value.length === contents?.length && (
              <Button onClick={() => openDialog(<EditDialog target={details} value={value} />)}>
                Edit
              </Button>
            )}
            <Button onClick={() => openDialog(<DeleteDialog target={details} />)}>Delete</Button>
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
          view.render(contents)
        ) : (
          <EmptyState icon="code" title="No preview for this type">
            Use a Redis client to read it.
          </EmptyState>
        )}
        <Pager cursors={cursors} next={contents?.cursor ?? null} onChange={setCursors} />
      </>
    );
  }

  const isMissing = error?.code === 'NOT_FOUND';
  return (
    <>
      {isMissing ? (
        <EmptyState icon="keys" title="This key no longer exists">
          It was deleted or has expired.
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
