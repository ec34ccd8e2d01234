// The webhooks, with what the page's host has delivered to each.

import { Plus, Webhook } from 'lucide-preact';
import type { WebhookReply } from '../../../../src/schema/monitoring/webhooks.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { TextField, useForm } from '../../components/fields.tsx';
import { confirmChange, toastDone } from '../../components/outcome.tsx';
import { EmptyState } from '../../components/states.tsx';
import { type Column, TableCard } from '../../components/table.tsx';
import { toast } from '../../components/toast.tsx';
import { deliveryColumns } from './deliveries.tsx';
import { EventsField, selectorsIn } from './events-field.tsx';

function WebhookDialog() {
  const [form, bind] = useForm({ name: '', url: '', events: 'host.failed, failover.*' });
  async function create(): Promise<void> {
    const body = { name: form.name.trim(), url: form.url.trim(), events: selectorsIn(form.events) };
    toastDone(`Added webhook ${body.name}`, await call('POST /v1/webhooks', { body }));
  }
  return (
    <Dialog title="Add a webhook" submitLabel="Add" onSubmit={create}>
      <TextField label="Name" required {...bind('name')} />
      <TextField
        label="URL"
        hint="Every host must reach it. It is never shown again."
        required
        {...bind('url')}
      />
      <EventsField {...bind('events')} />
    </Dialog>
  );
}

async function sendTest(webhook: string): Promise<void> {
  const { from, delivered, error } = await call('POST /v1/webhooks/:webhook/test', { webhook });
  if (delivered) toast(`Webhook ${webhook} accepted a test message from ${from}`);
  else toast(`The test of webhook ${webhook} from ${from} failed`, 'danger', error ?? '');
}

function askToRemove(webhook: string): void {
  confirmChange({
    title: `Remove webhook ${webhook}?`,
    body: 'Its queued events are discarded.',
    action: 'Remove',
    run: () => call('DELETE /v1/webhooks/:webhook', { webhook }),
    done: `Removed webhook ${webhook}`,
  });
}

const columns: readonly Column<WebhookReply>[] = [
  { header: 'Name', cell: ({ name }) => <strong>{name}</strong> },
  { header: 'Receiver', secondary: true, cell: ({ origin }) => origin },
  { header: 'Events', secondary: true, cell: ({ events }) => events.join(', ') },
  ...deliveryColumns(sendTest, askToRemove),
];

export function Webhooks() {
  const webhooks = useResource('GET /v1/webhooks', {});
  const add = (
    <DialogButton icon={Plus} dialog={<WebhookDialog />}>
      Add webhook
    </DialogButton>
  );
  const empty = (
    <EmptyState icon={Webhook} title="No webhooks">
      A webhook posts events as JSON to a URL.
    </EmptyState>
  );
  return (
    <TableCard title="Webhooks" actions={add} columns={columns} rows={webhooks} empty={empty} />
  );
}
