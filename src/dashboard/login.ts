/** The login of this tab. It is not a cookie, so other sites and ports cannot make use of it. */

const STORAGE_KEY = 'rkv-login';

interface Login {
  readonly user: string;
  readonly authorization: string;
}

export const currentLogin = (): Login | null =>
  JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? 'null');

export function createLogin(user: string, password: string): Login {
  const bytes = new TextEncoder().encode(`${user}:${password}`);
  return { user, authorization: `Basic ${btoa(String.fromCharCode(...bytes))}` };
}

/** Reloads the page, so that nothing of the previous user stays visible. Null signs out. */
export function switchLogin(login: Login | null): void {
  sessionStorage.setItem(STORAGE_KEY, JSON.stringify(login));
  location.reload();
}

/** `x-requested-with` tells the node not to trigger the browser's own login dialog. */
export const loginHeaders = (login = currentLogin()): Record<string, string> => ({
  'x-requested-with': 'dashboard',
  ...(login && { authorization: login.authorization }),
});
