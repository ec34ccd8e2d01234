// How users log in: the identity provider, and whether local users need a second factor. Only an admin may read this.

import { ssoDefaults } from '../../../../src/model/settings/sign-in.ts';
import type { SsoReply } from '../../../../src/schema/access/sign-in.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { session } from '../../api/session.ts';
import { Button } from '../../components/button.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { PasswordField, TextAreaField, TextField, useForm } from '../../components/fields.tsx';
import { confirmChange, toastSaved } from '../../components/saved.ts';
import { Loaded, Notice } from '../../components/states.tsx';

const linesOf = (text: string): string[] => text.split('\n').flatMap((line) => line.trim() || []);

function ProviderDialog({ provider }: Pick<SsoReply, 'provider'>) {
  const shown = provider ?? ssoDefaults;
  const [form, bind] = useForm({
    issuer: provider?.issuer ?? '',
    clientId: provider?.clientId ?? '',
    clientSecret: '',
    ca: provider?.ca ?? '',
    scopes: shown.scopes.join(' '),
    nameClaim: shown.nameClaim,
    groupsClaim: shown.groupsClaim,
    admin: provider?.groups.admin.join('\n') ?? '',
    operator: provider?.groups.operator.join('\n') ?? '',
    viewer: provider?.groups.viewer.join('\n') ?? '',
  });
  async function save(): Promise<void> {
    const { admin, operator, viewer, clientSecret, ...rest } = form;
    const body = {
      ...rest,
      ...(clientSecret !== '' && { clientSecret }),
      ca: form.ca.trim() === '' ? null : form.ca,
      scopes: form.scopes.match(/\S+/g) ?? [],
      groups: { admin: linesOf(admin), operator: linesOf(operator), viewer: linesOf(viewer) },
    };
    toastSaved('Single sign-on is on', await call('PATCH /v1/sso', { body }));
  }
  const keepsSecret =
    provider?.hasClientSecret &&
    provider.issuer === form.issuer &&
    provider.clientId === form.clientId;
  return (
    <Dialog title="Configure single sign-on" onSubmit={save}>
      <TextField label="Issuer" placeholder="https://id.example.com" required {...bind('issuer')} />
      <TextField label="Client id" required {...bind('clientId')} />
      <PasswordField
        label="Client secret"
        hint={`Leave it empty ${keepsSecret ? 'to keep the present one' : 'for a public client'}.`}
        {...bind('clientSecret')}
      />
      <TextAreaField label="Groups of admins" hint="One on each line." {...bind('admin')} />
      <TextAreaField label="Groups of operators" {...bind('operator')} />
      <TextAreaField label="Groups of viewers" {...bind('viewer')} />
      <TextField label="Scopes" hint="Beside openid, separated by spaces." {...bind('scopes')} />
      <TextField label="Name claim" required {...bind('nameClaim')} />
      <TextField label="Groups claim" required {...bind('groupsClaim')} />
      <TextAreaField
        label="CA certificate"
        hint="In PEM format. Only for a provider with a private CA."
        {...bind('ca')}
      />
    </Dialog>
  );
}

function askToTurnOff(): void {
  confirmChange({
    title: 'Turn off single sign-on?',
    body: 'Its settings are removed, and all logins through the provider end.',
    action: 'Turn off',
    run: () => call('DELETE /v1/sso'),
    done: 'Single sign-on is off',
  });
}

function SingleSignOn({ provider, redirectUris }: SsoReply) {
  const listed = (groups: readonly string[]): string => groups.join(', ') || 'No group';
  const actions = (
    <>
      {provider && <Button onClick={askToTurnOff}>Turn off</Button>}
      <DialogButton dialog={<ProviderDialog provider={provider} />}>Configure</DialogButton>
    </>
  );
  return (
    <Card title="Single sign-on" actions={actions}>
      <Facts
        items={[
          ['Provider', provider?.issuer ?? 'None'],
          provider !== null && ['Admins', listed(provider.groups.admin)],
          provider !== null && ['Operators', listed(provider.groups.operator)],
          provider !== null && ['Viewers', listed(provider.groups.viewer)],
          ['Redirect URIs', redirectUris.map((uri) => <div key={uri}>{uri}</div>)],
        ]}
      />
    </Card>
  );
}

function SecondFactorPolicy({ required }: { required: boolean }) {
  const action = required ? 'Make optional' : 'Require';
  const ask = () =>
    confirmChange({
      title: required ? 'Make the second factor optional?' : 'Require a second factor?',
      body: required
        ? 'Users who have one keep it.'
        : 'Local users without one are logged out, you too, and set it up at their next login. API tokens stay valid.',
      action,
      run: () => call('PUT /v1/second-factor', { body: { required: !required } }),
      done: `A second factor is ${required ? 'optional' : 'required'}`,
    });
  return (
    <Card title="Second factor" actions={<Button onClick={ask}>{action}</Button>}>
      <p>It is {required ? 'required' : 'optional'} for local users.</p>
    </Card>
  );
}

export function SignIn() {
  const isEnabled = session.value?.role === 'admin';
  const sso = useResource('GET /v1/sso', { isEnabled });
  const policy = useResource('GET /v1/second-factor', { isEnabled });
  if (!isEnabled) return <Notice>Only an admin can see these settings.</Notice>;
  return (
    <>
      <Loaded resource={sso}>{(reply) => <SingleSignOn {...reply} />}</Loaded>
      <Loaded resource={policy}>{(reply) => <SecondFactorPolicy {...reply} />}</Loaded>
    </>
  );
}
