// E-mail notifications: their list, and the form for a new one. Only an admin may read them.

import { Mail, Plus } from 'lucide-preact';
import { formatAddress } from '../../../../src/model/address.ts';
import {
  defaultEmailEvents,
  defaultSmtpPorts,
  type SmtpSecurity,
  selectionText,
} from '../../../../src/model/monitoring/email.ts';
import type { EmailReply, EmailRequestBody } from '../../../../src/schema/monitoring/email.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import {
  NumberField,
  PasswordField,
  SelectField,
  TextAreaField,
  TextField,
  useForm,
} from '../../components/fields.tsx';
import { confirmChange, toastDone } from '../../components/outcome.tsx';
import { EmptyState } from '../../components/states.tsx';
import { type Column, TableCard } from '../../components/table.tsx';
import { toast } from '../../components/toast.tsx';
import { deliveryColumns } from './deliveries.tsx';
import { EventsField, selectorsIn } from './events-field.tsx';

const securities = { starttls: 'STARTTLS', tls: 'TLS', none: 'None' };

const blank = {
  name: '',
  to: '',
  from: '',
  events: defaultEmailEvents.join(', '),
  server: '',
  security: 'starttls' as SmtpSecurity,
  port: '',
  username: '',
  password: '',
  ca: '',
};

function requestOf(form: typeof blank): EmailRequestBody {
  const { name, security, port, username, password, ca } = form;
  const isEncrypted = security !== 'none';
  return {
    name,
    server: form.server.trim(),
    security,
    from: form.from.trim(),
    to: form.to.match(/[^\s,;]+/g) ?? [],
    ...(port !== '' && { port: Number(port) }),
    events: selectorsIn(form.events),
    ...(isEncrypted && username + password !== '' && { username, password }),
    ...(isEncrypted && ca.trim() !== '' && { ca }),
  };
}

function CreateDialog() {
  const [form, bind] = useForm(blank);
  const create = async () =>
    toastDone(
      `Added e-mail notification ${form.name}`,
      await call('POST /v1/email-notifications', { body: requestOf(form) }),
    );
  return (
    <Dialog title="Add an e-mail notification" submitLabel="Add" onSubmit={create}>
      <TextField
        label="Name"
        hint="Lower-case letters, digits and hyphens."
        pattern="[a-z0-9\-]+"
        required
        {...bind('name')}
      />
      <TextField
        label="Recipients"
        hint="Addresses, separated by commas."
        required
        {...bind('to')}
      />
      <TextField label="Sender" placeholder="holdfast@example.com" required {...bind('from')} />
      <EventsField {...bind('events')} />
      <TextField label="SMTP server" placeholder="smtp.example.com" required {...bind('server')} />
      <SelectField label="Encryption" options={securities} {...bind('security')} />
      <NumberField
        label="Port"
        min={1}
        max={65_535}
        placeholder={String(defaultSmtpPorts[form.security])}
        {...bind('port')}
      />
      {form.security !== 'none' && (
        <>
          <TextField
            label="User name"
            hint="Only if the server needs a login."
            {...bind('username')}
          />
          <PasswordField label="Password" hint="It is never shown again." {...bind('password')} />
          <TextAreaField
            label="CA certificate"
            hint="In PEM format. Only for a server with a private CA."
            {...bind('ca')}
          />
        </>
      )}
    </Dialog>
  );
}

async function sendTest(notification: string): Promise<void> {
  const { from, error } = await call('POST /v1/email-notifications/:notification/test', {
    notification,
  });
  if (error === null) toast(`The mail server accepted a test message from ${from}`);
  else toast(`${from} cannot send the test message: ${error}`, 'danger');
}

function askToRemove(notification: string): void {
  confirmChange({
    title: `Remove e-mail notification ${notification}?`,
    body: 'Its recipients get no more mail, not even for the events that are queued.',
    action: 'Remove',
    run: () => call('DELETE /v1/email-notifications/:notification', { notification }),
    done: `Removed e-mail notification ${notification}`,
  });
}

const columns: readonly Column<EmailReply>[] = [
  { header: 'Name', cell: ({ name }) => <strong>{name}</strong> },
  { header: 'Recipients', cell: ({ to }) => to.join(', ') },
  {
    header: 'Server',
    secondary: true,
    cell: ({ server, port }) => formatAddress({ host: server, port }),
  },
  { header: 'Events', secondary: true, cell: ({ events }) => selectionText(events) },
  ...deliveryColumns(sendTest, askToRemove),
];

export function EmailNotifications() {
  const notifications = useResource('GET /v1/email-notifications', {});
  return (
    <TableCard
      title="E-mail notifications"
      actions={
        <DialogButton icon={Plus} dialog={<CreateDialog />}>
          Add notification
        </DialogButton>
      }
      columns={columns}
      rows={notifications}
      empty={<EmptyState icon={Mail} title="No e-mail notifications" />}
    />
  );
}
