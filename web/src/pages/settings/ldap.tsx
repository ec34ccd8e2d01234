// The login with Active Directory or LDAP: its settings, and their test.

import { keepsBindPassword, ldapLimits } from '../../../../src/model/settings/ldap.ts';
import { roleGroupPairs } from '../../../../src/model/settings/sign-in-lists.ts';
import type { LdapFinding, LdapReply } from '../../../../src/schema/access/ldap.ts';
import { call } from '../../api/client.ts';
import { Button } from '../../components/button.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { Dialog, openDialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import {
  Folded,
  NumberField,
  PasswordField,
  TextAreaField,
  TextField,
  useForm,
} from '../../components/fields.tsx';
import { confirmChange, toastDone } from '../../components/outcome.tsx';
import { Notice } from '../../components/states.tsx';
import { formatDuration } from '../../format.ts';
import { groupLines, RoleGroupFields, roleGroupsIn } from './role-groups.tsx';

const minuteMs = 60_000;
const tones = { ok: 'good', warning: 'warning', failed: 'danger' } as const;

function formOf(directory: LdapReply['directory']) {
  return {
    servers: directory?.servers.join(' ') ?? '',
    ca: directory?.ca ?? '',
    bindDn: directory?.bindDn ?? '',
    bindPassword: '',
    baseDn: directory?.baseDn ?? '',
    groupBaseDn: directory?.groupBaseDn ?? '',
    userAttribute: directory?.userAttribute ?? '',
    userFilter: directory?.userFilter ?? '',
    graceMinutes: String(Math.round((directory?.graceMs ?? ldapLimits.defaultGraceMs) / minuteMs)),
    ...groupLines(directory?.groups),
  };
}

function Findings({ findings }: { findings: readonly LdapFinding[] }) {
  return findings.map(({ result, text, hint }) => (
    <Notice key={text} tone={tones[result]}>
      {text}. {hint}
    </Notice>
  ));
}

function DirectoryDialog({ directory }: LdapReply) {
  const [form, bind] = useForm(formOf(directory));
  const connection = {
    servers: form.servers.match(/[^\s,]+/g) ?? [],
    ca: form.ca.trim() || null,
    bindDn: form.bindDn,
  };
  const keepsPassword = directory !== null && keepsBindPassword(directory, connection);
  async function save(): Promise<void> {
    const body = {
      ...connection,
      ...(form.bindPassword !== '' && { bindPassword: form.bindPassword }),
      baseDn: form.baseDn,
      groupBaseDn: form.groupBaseDn.trim() || null,
      userAttribute: form.userAttribute.trim() || null,
      userFilter: form.userFilter.trim() || null,
      graceMs: Number(form.graceMinutes) * minuteMs,
      groups: roleGroupsIn(form, directory?.groups),
    };
    const saved = await call('PATCH /v1/ldap', { body });
    toastDone('The LDAP login is on', saved);
    const problems = saved.findings.filter(({ result }) => result !== 'ok');
    if (problems.length > 0)
      openDialog(
        <Dialog title="Saved, with problems">
          <Findings findings={problems} />
        </Dialog>,
      );
  }
  return (
    <Dialog title="Configure the LDAP login" onSubmit={save}>
      <TextField
        label="Servers"
        placeholder="ldaps://dc1.example.com"
        hint="Separated by spaces. An ldap:// server must offer StartTLS."
        required
        {...bind('servers')}
      />
      <TextAreaField
        label="CA certificate"
        hint="In PEM format. Leave it empty if the hosts already trust the CA."
        {...bind('ca')}
      />
      <TextField
        label="Bind DN"
        placeholder="holdfast@example.com"
        hint="An account that may read users and groups."
        required
        {...bind('bindDn')}
      />
      <PasswordField
        label="Bind password"
        hint={
          keepsPassword
            ? 'Leave it empty to keep the present one.'
            : 'Needed for each new server, CA or bind DN.'
        }
        required={!keepsPassword}
        {...bind('bindPassword')}
      />
      <TextField label="Base DN" placeholder="DC=example,DC=com" required {...bind('baseDn')} />
      <RoleGroupFields bind={bind} />
      <NumberField
        label="Grace period in minutes"
        hint="How long logins and tokens keep working while the directory is down."
        min={ldapLimits.minGraceMs / minuteMs}
        max={ldapLimits.maxGraceMs / minuteMs}
        required
        {...bind('graceMinutes')}
      />
      <Folded summary="Search">
        <TextField
          label="Group base DN"
          hint="If empty: the domain in Active Directory, otherwise the base DN."
          {...bind('groupBaseDn')}
        />
        <TextField
          label="User attribute"
          hint="If empty: sAMAccountName in Active Directory, otherwise uid."
          {...bind('userAttribute')}
        />
        <TextField
          label="User filter"
          hint="Accounts that do not match it lose their logins and tokens."
          {...bind('userFilter')}
        />
      </Folded>
    </Dialog>
  );
}

function TestDialog() {
  const [{ account }, bind] = useForm({ account: '' });
  async function test(): Promise<void> {
    const { host, findings } = await call('POST /v1/ldap/test', {
      body: account === '' ? {} : { account },
    });
    openDialog(
      <Dialog title={`LDAP test from ${host}`}>
        <Findings findings={findings} />
      </Dialog>,
    );
  }
  return (
    <Dialog title="Test the LDAP login" submitLabel="Run test" onSubmit={test}>
      <TextField
        label="User"
        hint="Optional. The test also shows the groups and roles of this account."
        {...bind('account')}
      />
    </Dialog>
  );
}

function askToTurnOff(): void {
  confirmChange({
    title: 'Turn off the LDAP login?',
    body: 'Its settings are removed, and the logins and API tokens of its users end.',
    action: 'Turn off',
    run: () => call('DELETE /v1/ldap'),
    done: 'The LDAP login is off',
  });
}

export function LdapLogin({ directory }: LdapReply) {
  const actions = (
    <>
      {directory && <Button onClick={askToTurnOff}>Turn off</Button>}
      {directory && <DialogButton dialog={<TestDialog />}>Test</DialogButton>}
      <DialogButton dialog={<DirectoryDialog directory={directory} />}>Configure</DialogButton>
    </>
  );
  return (
    <Card title="Active Directory or LDAP" actions={actions}>
      <Facts
        items={
          directory === null
            ? [['Servers', 'None']]
            : [
                ['Servers', directory.servers.map((url) => <div key={url}>{url}</div>)],
                ['Base DN', directory.baseDn],
                ...roleGroupPairs(directory.groups, 'No group'),
                ['Grace period', formatDuration(directory.graceMs)],
              ]
        }
      />
    </Card>
  );
}
