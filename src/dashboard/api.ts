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

/** Reloads the page, so that nothing of the previous user stays visible. Null signs out. */
export function switchLogin(login: Login | null): void {
  sessionStorage.setItem(LOGIN_KEY, JSON.stringify(login));
  location.reload();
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
export async function request<T>(path: string, init: RequestInit = {}): Promise<T> {
  const unreachable = (): never => {
    const outcome =
      init.method === undefined ? '' : '; the change may or may not have been applied';
    throw new ApiError('UNREACHABLE', `the node did not respond${outcome}`);
  };
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const headers = { ...loginHeaders(), ...init.headers };
  const response = await fetch(`v1/${path}`, { signal, cache: 'no-store', ...init, headers }).catch(
    unreachable,
  );
  const body = await response.json().catch(unreachable);
  if (response.ok) return body;
  throw new ApiError(body.code, body.hint ? `${body.detail} (${body.hint})` : body.detail);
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
