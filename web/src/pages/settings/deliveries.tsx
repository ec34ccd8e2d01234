// What the page's host has delivered to a receiver of notifications.

import type { EmailReply } from '../../../../src/schema/monitoring/email.ts';
import type { WebhookReply } from '../../../../src/schema/monitoring/webhooks.ts';
import { Badge } from '../../components/badge.tsx';

export function Deliveries({ of }: { of: WebhookReply | EmailReply }) {
  const { delivered, queued, failed, dropped, lastError } = of;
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
