// The site at which VMs gather when the link between sites is lost, and the dialog that changes it.

import { useState } from 'preact/hooks';
import { call } from '../../api/client.ts';
import { cluster } from '../../api/live.ts';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { SelectField } from '../../components/fields.tsx';
import { toastDone } from '../../components/outcome.tsx';

interface Props {
  readonly site: string | null;
}

/** A witness has no memory for VMs. A host that is down may not have reported its own. */
function sitesForVms(): string[] {
  const hosts = cluster.value?.hosts ?? [];
  const able = hosts.filter((it) => it.memoryBytes > 0 || it.storage === 'unreachable');
  return able.flatMap(({ site }) => site ?? []);
}

function PreferredSiteDialog({ site }: Props) {
  const [chosen, setChosen] = useState(site ?? '');
  const sites = [...new Set([...sitesForVms(), ...(site === null ? [] : [site])])].sort();
  const options = [{ value: '', label: 'None' }, ...sites.map((it) => ({ value: it, label: it }))];
  const body = { site: chosen === '' ? null : chosen };
  const save = async () =>
    toastDone('Saved the preferred site', await call('PUT /v1/ha/preferred-site', { body }));
  return (
    <Dialog title="Preferred site" submitLabel="Save" onSubmit={save}>
      <p>
        When the link to this site is lost, HA restarts the VMs of the other site there, as far as
        they fit. With none, each site keeps its VMs.
      </p>
      <SelectField label="Site" options={options} value={chosen} onChange={setChosen} />
    </Dialog>
  );
}

export function PreferredSite({ site }: Props) {
  return (
    <div class="row">
      {site ?? 'None'}
      <DialogButton needs="PUT /v1/ha/preferred-site" dialog={<PreferredSiteDialog site={site} />}>
        Set preferred site
      </DialogButton>
    </div>
  );
}

export function hasSeveralSites(): boolean {
  return new Set(sitesForVms()).size > 1;
}
