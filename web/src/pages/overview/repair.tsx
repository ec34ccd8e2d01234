// When every disk will be redundant again, or what its repair waits for.

import { repairText } from '../../../../src/model/text/repair-text.ts';
import type { RepairOutlook } from '../../../../src/schema/storage/repair.ts';
import { Card } from '../../components/card.tsx';

export function Repair({ outlook }: { outlook: RepairOutlook }) {
  return (
    <Card title="Repair" actions={<a href="/settings/policies">Priority</a>}>
      <div class="stack">
        <p>{repairText(outlook)}.</p>
        {outlook.waits.map(({ reason, text }) => (
          <p key={reason} class="muted">
            {text}.
          </p>
        ))}
      </div>
    </Card>
  );
}
