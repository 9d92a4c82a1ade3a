import { createLogin, loginHeaders, request, switchLogin } from '../api.js';
import { ErrorBanner, Field } from '../components/ui.js';
import { useSubmit } from '../hooks.js';

export function LoginPage() {
  const { busy, error, submit } = useSubmit(async (fields) => {
    const login = createLogin(String(fields.get('user')), String(fields.get('password')));
    await request('nodes?timeout=1s', { headers: loginHeaders(login) });
    if (location.hash === '#/login') location.hash = '';
    switchLogin(login);
  });
  return (
    <form class="card login" aria-label="Sign in" onSubmit={submit}>
      <img src="assets/logo.svg" alt="" width={40} height={40} />
      <div>
        <h1>Sign in to rkv</h1>
        <p class="muted">{location.host}</p>
      </div>
      <Field label="User" name="user" autocomplete="username" autocapitalize="off" required />
      <Field label="Password" name="password" type="password" autocomplete="current-password" />
      <ErrorBanner error={error} />
      <button type="submit" class="button primary" disabled={busy}>
        Sign in
      </button>
    </form>
  );
}
