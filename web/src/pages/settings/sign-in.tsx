// How users log in: the LDAP directory, the identity provider, and whether passwords need a second factor. Only an admin may read this.

import { isSameIssuer, ssoDefaults } from '../../../../src/model/settings/sign-in.ts';
import { readScopes, roleGroupPairs } from '../../../../src/model/settings/sign-in-lists.ts';
import type { SsoReply, SsoRequestBody } from '../../../../src/schema/access/sign-in.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { session } from '../../api/session.ts';
import { Button } from '../../components/button.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { PasswordField, TextAreaField, TextField, useForm } from '../../components/fields.tsx';
import { confirmChange, toastDone } from '../../components/outcome.tsx';
import { Loaded, Notice } from '../../components/states.tsx';
import { LdapLogin } from './ldap.tsx';
import { groupLines, RoleGroupFields, roleGroupsIn } from './role-groups.tsx';

type Provider = SsoReply['provider'];
type Form = ReturnType<typeof formOf>;

function formOf(provider: Provider) {
  const shown = provider ?? ssoDefaults;
  return {
    issuer: provider?.issuer ?? '',
    clientId: provider?.clientId ?? '',
    clientSecret: '',
    deviceClientId: provider?.deviceClient?.clientId ?? '',
    deviceClientSecret: '',
    ca: provider?.ca ?? '',
    scopes: provider?.scopes.join(' ') ?? '',
    nameClaim: shown.nameClaim,
    groupsClaim: shown.groupsClaim,
    ...groupLines(provider?.groups),
  };
}

/** The cluster forgets the secrets when the issuer or the client id changes. */
function isSameClient(form: Form, provider: Provider): boolean {
  return provider?.clientId === form.clientId && isSameIssuer(provider.issuer, form.issuer);
}

function isSameDeviceClient(form: Form, provider: Provider): boolean {
  return isSameClient(form, provider) && form.deviceClientId === formOf(provider).deviceClientId;
}

function changeOf(form: Form, provider: Provider): SsoRequestBody {
  const { issuer, clientId, clientSecret, nameClaim, groupsClaim } = form;
  const device = { clientId: form.deviceClientId, clientSecret: form.deviceClientSecret || null };
  if (device.clientId === '' && device.clientSecret !== null)
    throw new Error('The device client secret needs a device client id.');
  const keepsDevice = isSameDeviceClient(form, provider) && device.clientSecret === null;
  const scopes = readScopes(form.scopes);
  return {
    issuer,
    clientId,
    nameClaim,
    groupsClaim,
    ...(clientSecret !== '' && { clientSecret }),
    ...(!keepsDevice && { deviceClient: device.clientId === '' ? null : device }),
    ca: form.ca.trim() === '' ? null : form.ca,
    ...((provider !== null || scopes.length > 0) && { scopes }),
    groups: roleGroupsIn(form, provider?.groups),
  };
}

function ProviderDialog({ provider }: { provider: Provider }) {
  const [form, bind] = useForm(formOf(provider));
  async function save(): Promise<void> {
    const body = changeOf(form, provider);
    toastDone('Single sign-on is on', await call('PATCH /v1/sso', { body }));
  }
  const secretHint = (isKept?: boolean): string =>
    `Leave it empty ${isKept ? 'to keep the present one' : 'for a public client'}.`;
  return (
    <Dialog title="Configure single sign-on" onSubmit={save}>
      <TextField label="Issuer" placeholder="https://id.example.com" required {...bind('issuer')} />
      <TextField label="Client id" required {...bind('clientId')} />
      <PasswordField
        label="Client secret"
        hint={secretHint(isSameClient(form, provider) && provider?.hasClientSecret)}
        {...bind('clientSecret')}
      />
      <RoleGroupFields bind={bind} />
      <TextField
        label="Scopes"
        hint={`Beside openid, separated by spaces.${provider ? '' : ' Leave it empty for profile, and groups if the provider has it.'}`}
        {...bind('scopes')}
      />
      <TextField label="Name claim" required {...bind('nameClaim')} />
      <TextField label="Groups claim" required {...bind('groupsClaim')} />
      <TextAreaField
        label="CA certificate"
        hint="In PEM format. Only for a provider with a private CA."
        {...bind('ca')}
      />
      <TextField
        label="Device client id"
        hint="Only if the command holdfast login needs another client, or the same one without its secret."
        {...bind('deviceClientId')}
      />
      <PasswordField
        label="Device client secret"
        hint={secretHint(
          isSameDeviceClient(form, provider) && provider?.deviceClient?.hasClientSecret,
        )}
        {...bind('deviceClientSecret')}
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
          ...(provider ? roleGroupPairs(provider.groups, 'No group') : []),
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
        : 'Local and LDAP users without one are logged out, you too, and set it up at their next login. API tokens stay valid.',
      action,
      run: () => call('PUT /v1/second-factor', { body: { required: !required } }),
      done: `A second factor is ${required ? 'optional' : 'required'}`,
    });
  return (
    <Card title="Second factor" actions={<Button onClick={ask}>{action}</Button>}>
      <p>It is {required ? 'required' : 'optional'} for local and LDAP users.</p>
    </Card>
  );
}

export function SignIn() {
  const isEnabled = session.value?.role === 'admin';
  const ldap = useResource('GET /v1/ldap', { isEnabled });
  const sso = useResource('GET /v1/sso', { isEnabled });
  const policy = useResource('GET /v1/second-factor', { isEnabled });
  if (!isEnabled) return <Notice>Only an admin can see how users log in.</Notice>;
  return (
    <>
      <Loaded resource={ldap}>{(reply) => <LdapLogin {...reply} />}</Loaded>
      <Loaded resource={sso}>{(reply) => <SingleSignOn {...reply} />}</Loaded>
      <Loaded resource={policy}>{(reply) => <SecondFactorPolicy {...reply} />}</Loaded>
    </>
  );
}
