// How long HA waits for a silent daemon whose guests are intact, and the dialog that changes it.

import { useState } from 'preact/hooks';
import { defaultGraceMs, maxGraceMs } from '../../../../src/model/ha/keeper.ts';
import { call } from '../../api/client.ts';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { SelectField } from '../../components/fields.tsx';
import { toastDone } from '../../components/outcome.tsx';
import { formatDuration } from '../../format.ts';

const offeredMs = [0, 15_000, 30_000, defaultGraceMs, 90_000, maxGraceMs];

const graceText = (graceMs: number): string => (graceMs === 0 ? 'Off' : formatDuration(graceMs));

function GraceDialog({ graceMs }: { graceMs: number }) {
  const [chosen, setChosen] = useState(`${graceMs}`);
  const options = [...new Set([...offeredMs, graceMs])]
    .sort((a, b) => a - b)
    .map((ms) => ({ value: `${ms}`, label: graceText(ms) }));
  const body = { graceMs: Number(chosen) };
  const save = async () => toastDone('Saved the grace', await call('PUT /v1/ha/grace', { body }));
  return (
    <Dialog title="Grace for a silent daemon" submitLabel="Save" onSubmit={save}>
      <p>
        When a daemon crashes or hangs, its guests pause, and HA waits this long before it restarts
        them on other hosts. A dead or cut-off host gets no grace.
      </p>
      <SelectField label="Grace" options={options} value={chosen} onChange={setChosen} />
    </Dialog>
  );
}

export function Grace({ graceMs }: { graceMs: number }) {
  return (
    <div class="row">
      {graceText(graceMs)}
      <DialogButton needs="PUT /v1/ha/grace" dialog={<GraceDialog graceMs={graceMs} />}>
        Set grace
      </DialogButton>
    </div>
  );
}
