// The last columns of a table of receivers: what the page's host has delivered to each, and its buttons.

import { Trash2 } from 'lucide-preact';
import type { EmailReply } from '../../../../src/schema/monitoring/email.ts';
import type { WebhookReply } from '../../../../src/schema/monitoring/webhooks.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import type { Column } from '../../components/table.tsx';

type Receiver = WebhookReply | EmailReply;

function deliveries({ delivered, queued, failed, dropped, lastError }: Receiver) {
  return (
    <>
      {delivered} delivered, {queued} queued, {failed + dropped} lost
      {lastError !== null && (
        <p>
          <Badge tone="danger">Failing</Badge> <small>{lastError}</small>
        </p>
      )}
    </>
  );
}

export function deliveryColumns(
  test: (name: string) => Promise<void>,
  remove: (name: string) => void,
): Column<Receiver>[] {
  const actions = ({ name }: Receiver) => (
    <div class="row">
      <Button label={`Test ${name}`} onClick={() => test(name)}>
        Test
      </Button>
      <Button icon={Trash2} label={`Remove ${name}`} onClick={() => remove(name)} />
    </div>
  );
  return [
    { header: 'From this host', cell: deliveries },
    { header: 'Actions', width: '130px', cell: actions },
  ];
}
