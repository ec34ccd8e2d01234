// Shown in place of any page while nobody is logged in. The address stays, so the page follows the login.

import { useEffect, useState } from 'preact/hooks';
import { asApiError, call } from '../api/client.ts';
import { goToProvider, logIn, loginProblem, showLoginProblem } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { PasswordField, TextField, useForm } from '../components/fields.tsx';
import { Alert, Notice, Sentence } from '../components/states.tsx';
import { beginEnrolment, CodeField, type Enrolment, EnrolmentFields } from './second-factor.tsx';

function PasswordForm({ hasLdap }: { hasLdap: boolean }) {
  const [form, bind] = useForm({ user: '', password: '', code: '' });
  const [step, setStep] = useState<'password' | 'code' | Enrolment>('password');
  const [isBusy, setBusy] = useState(false);
  useEffect(() => document.querySelector('input')?.focus(), [step]);

  async function advance(thrown: unknown): Promise<void> {
    const { code } = asApiError(thrown);
    if (code === 'code-required') setStep('code');
    else if (code === 'enrolment-required') setStep(await beginEnrolment(form.user));
    else throw thrown;
  }

  function submit(event: Event): void {
    event.preventDefault();
    if (isBusy) return;
    setBusy(true);
    const { user, password, code } = form;
    const proof = typeof step === 'object' ? { enrol: { secret: step.secret, code } } : { code };
    void logIn({ user, password, ...(step !== 'password' && proof) })
      .catch(advance)
      .catch(showLoginProblem)
      .finally(() => setBusy(false));
  }

  return (
    <form class="stack" onSubmit={submit}>
      {step === 'password' && (
        <>
          <TextField
            label="User"
            hint={hasLdap ? 'Your Active Directory or LDAP account, or a local user.' : undefined}
            autocomplete="username"
            required
            {...bind('user')}
          />
          <PasswordField isCurrent label="Password" required {...bind('password')} />
        </>
      )}
      {step === 'code' && <CodeField label="Code" {...bind('code')} />}
      {typeof step === 'object' && (
        <>
          <Notice title="This cluster requires a second factor." />
          <EnrolmentFields enrolment={step} {...bind('code')} />
        </>
      )}
      <Button type="submit" variant="primary" isBusy={isBusy}>
        Log in
      </Button>
    </form>
  );
}

export function LoginPage() {
  const [methods, setMethods] = useState({ sso: false, ldap: false });
  useEffect(() => {
    document.title = 'Log in · Holdfast';
    call('GET /v1/login-methods').then(setMethods, showLoginProblem);
  }, []);
  const problem = loginProblem.value;
  return (
    <main class="login">
      <img src="/favicon.svg" alt="" width={48} height={48} />
      <h1>Log in to Holdfast</h1>
      <div class="card card-body stack">
        {problem && (
          <Alert title={problem.message}>{problem.hint && <Sentence text={problem.hint} />}</Alert>
        )}
        <PasswordForm hasLdap={methods.ldap} />
        {methods.sso && (
          <Button onClick={() => goToProvider().catch(showLoginProblem)}>Use single sign-on</Button>
        )}
      </div>
      <p class="muted">
        No password? Run <code>holdfast ui</code> on a host for a one-time link.
      </p>
    </main>
  );
}
