// The cluster's default limits for migrations, and the dialog that changes them.

import { useState } from 'preact/hooks';
import { roundSize } from '../../../../src/model/quantities.ts';
import type { MigrationDefaults } from '../../../../src/schema/vm/migration.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Facts } from '../../components/card.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { LoadedCard } from '../../components/states.tsx';
import { limitsRequest, MigrationFields } from '../vms/migration-fields.tsx';

function LimitsDialog({ limits }: { limits: MigrationDefaults }) {
  const { maxDowntimeMs, bandwidthBytesPerSecond: bytes } = limits;
  const [texts, setTexts] = useState({
    downtime: String(maxDowntimeMs),
    bandwidth: bytes === null ? '' : String(bytes / 2 ** 20),
  });
  const save = () =>
    call('PATCH /v1/cluster/migration', {
      body: { bandwidthBytesPerSecond: null, ...limitsRequest(texts) },
    });
  return (
    <Dialog title="Limits of migrations" onSubmit={save}>
      <p>They apply to each migration that has none of its own, also when a host is emptied.</p>
      <MigrationFields value={texts} onChange={setTexts} isForCluster />
    </Dialog>
  );
}

export function MigrationLimits() {
  const limits = useResource('GET /v1/cluster/migration', {});
  const { data } = limits;
  const edit = data && (
    <DialogButton needs="PATCH /v1/cluster/migration" dialog={<LimitsDialog limits={data} />}>
      Set limits
    </DialogButton>
  );
  return (
    <LoadedCard title="Live migration" actions={edit} resource={limits}>
      {({ maxDowntimeMs, bandwidthBytesPerSecond: bytes }) => (
        <Facts
          items={[
            ['Maximum downtime', `${maxDowntimeMs} ms`],
            ['Bandwidth', bytes === null ? 'No limit' : `${roundSize(bytes)}/s`],
          ]}
        />
      )}
    </LoadedCard>
  );
}
