/** Calls the HTTP API of the node that served the page. URLs are relative, to work behind a proxy. */

const TIMEOUT_MS = 15_000;
const LOGIN_KEY = 'rkv-login';

/** The login of this tab. It is not a cookie, so other sites and ports cannot make use of it. */
interface Login {
  readonly user: string;
  readonly authorization: string;
}

export const currentLogin = (): Login | null =>
  JSON.parse(sessionStorage.getItem(LOGIN_KEY) ?? 'null');

export function createLogin(user: string, password: string): Login {
  const bytes = new TextEncoder().encode(`${user}:${password}`);
  return { user, authorization: `Basic ${btoa(String.fromCharCode(...bytes))}` };
}

/** Reloads the page, so that nothing of the previous user stays visible. */
export function switchLogin(login: Login | null): void {
  sessionStorage.setItem(LOGIN_KEY, JSON.stringify(login));
  location.reload();
}

/** Reaches this node's other tabs. A duplicated tab has its own copy of the login. */
const signOuts = new BroadcastChannel(LOGIN_KEY);
signOuts.onmessage = () => switchLogin(null);

export function signOut(): void {
  signOuts.postMessage(null);
  switchLogin(null);
}

/** `x-requested-with` tells the node not to trigger the browser's own login dialog. */
export const loginHeaders = (login = currentLogin()): Record<string, string> => ({
  'x-requested-with': 'dashboard',
  ...(login && { authorization: login.authorization }),
});

export class ApiError extends Error {
  /** An rkv error code. */
  readonly code: string;

  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }
}

/** @throws {ApiError} The node's error, or `UNREACHABLE` if there was no valid response. */
async function send<T>(
  url: string,
  init: RequestInit,
  readBody: (response: Response) => Promise<T>,
): Promise<T> {
  const unreachable = (): never => {
    const outcome =
      init.method === undefined ? '' : '; the change may or may not have been applied';
    throw new ApiError('UNREACHABLE', `the node did not respond${outcome}`);
  };
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const headers = { ...loginHeaders(), ...init.headers };
  const response = await fetch(url, { signal, cache: 'no-store', ...init, headers }).catch(
    unreachable,
  );
  if (response.ok) return readBody(response).catch(unreachable);
  const { code, detail, hint } = await response.json().catch(unreachable);
  throw new ApiError(code, hint ? `${detail} (${hint})` : detail);
}

/** @throws {ApiError} See `send`. */
export const request = <T>(path: string, init: RequestInit = {}): Promise<T> =>
  send(`v1/${path}`, init, (response) => response.json());

export const loadMetrics = (): Promise<string> =>
  send('metrics', {}, (response) => response.text());

/** Saves a response as a file. A plain link would not carry the login. */
export async function download(path: string, fileName: string): Promise<void> {
  // A large value can take longer than the usual timeout.
  const blob = await send(`v1/${path}`, { signal: null }, (response) => response.blob());
  const href = URL.createObjectURL(blob);
  Object.assign(document.createElement('a'), { href, download: fileName }).click();
  URL.revokeObjectURL(href);
}

export const post = <T>(path: string, body: object = {}): Promise<T> =>
  request(path, { method: 'POST', body: JSON.stringify(body) });

/** Yields the names of server-sent events. Unlike `EventSource`, `fetch` can send headers. */
export async function* eventNames(path: string, signal: AbortSignal): AsyncGenerator<string> {
  const response = await fetch(`v1/${path}`, {
    signal,
    cache: 'no-store',
    headers: loginHeaders(),
  });
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let partialLine = '';
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (partialLine + chunk.value).split('\n');
    partialLine = lines.pop()!;
    yield* lines.flatMap((line) => /^event: (.*)/.exec(line)?.[1] ?? []);
  }
}
