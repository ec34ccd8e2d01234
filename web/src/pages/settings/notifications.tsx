// Where the cluster reports its events. Only admins may see that.

import { Lock } from 'lucide-preact';
import { refusal } from '../../api/session.ts';
import { EmptyState } from '../../components/states.tsx';
import { EmailNotifications } from './email.tsx';
import { Webhooks } from './webhooks.tsx';

export function Notifications() {
  const reason = refusal('GET /v1/webhooks');
  if (reason !== null) return <EmptyState icon={Lock} title={reason} />;
  return (
    <div class="stack">
      <EmailNotifications />
      <Webhooks />
    </div>
  );
}
