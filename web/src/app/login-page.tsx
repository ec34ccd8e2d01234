// Shown in place of any page while nobody is logged in. The address stays, so the page follows the login.

import { useEffect, useState } from 'preact/hooks';
import { logIn, loginProblem } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { TextField } from '../components/fields.tsx';
import { Notice } from '../components/states.tsx';

export function LoginPage() {
  const [user, setUser] = useState('');
  const [password, setPassword] = useState('');
  const [isBusy, setBusy] = useState(false);
  useEffect(() => {
    document.title = 'Log in · Holdfast';
    document.querySelector('input')?.focus();
  }, []);

  function submit(event: Event): void {
    event.preventDefault();
    if (isBusy) return;
    setBusy(true);
    void logIn({ user, password }).finally(() => setBusy(false));
  }

  return (
    <main class="login">
      <img src="/favicon.svg" alt="" width={48} height={48} />
      <h1>Log in to Holdfast</h1>
      <form class="card card-body stack" onSubmit={submit}>
        {loginProblem.value && (
          <div role="alert">
            <Notice tone="danger" title={loginProblem.value.message} />
          </div>
        )}
        <TextField label="User" autocomplete="username" required value={user} onChange={setUser} />
        <TextField
          label="Password"
          type="password"
          autocomplete="current-password"
          required
          value={password}
          onChange={setPassword}
        />
        <Button type="submit" variant="primary" isBusy={isBusy}>
          Log in
        </Button>
      </form>
      <p class="muted">
        No password? Run <code>holdfast ui</code> on a host for a one-time link.
      </p>
    </main>
  );
}
