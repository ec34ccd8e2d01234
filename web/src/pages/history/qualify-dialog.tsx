// The dialog that starts a qualification.

import { useLocation } from 'preact-iso';
import { networkSyntax, parseNetworks } from '../../../../src/model/qualification/networks.ts';
import { qualificationLimits } from '../../../../src/model/qualification/steps.ts';
import { roughDuration } from '../../../../src/model/text/rough-duration.ts';
import { cutWarning, disruptionWarning } from '../../../../src/report/words.ts';
import { call } from '../../api/client.ts';
import { cluster } from '../../api/live.ts';
import { Dialog } from '../../components/dialog.tsx';
import { SelectField, TextField, useForm } from '../../components/fields.tsx';
import { Notice } from '../../components/states.tsx';
import { runPath } from './qualifications.tsx';

const levels = {
  harmless: 'Harmless: also beside running VMs',
  disruptive: 'Disruptive: also load and drills',
  power: 'Power cut: you pull the plug of a host',
};
const loads = [1, 10, 60, 240, 720, 1440].map((minutes) => ({
  value: `${minutes * 60_000}`,
  label: roughDuration(minutes * 60_000),
}));

export function QualifyDialog() {
  const { route } = useLocation();
  const [{ level, load, host, probed }, bind] = useForm({
    level: 'harmless' as keyof typeof levels,
    load: `${qualificationLimits.loadMs.default}`,
    host: '',
    probed: '',
  });
  const leader = cluster.value?.answeredBy;
  const hosts = (cluster.value?.hosts ?? []).map(({ name }) => ({
    value: name,
    label: name,
    disabled: name === leader,
  }));
  const parsed = (probed.match(/\S+/g) ?? []).map(parseNetworks);
  const networks = parsed.flatMap((it) => it ?? []);
  const mistake = parsed.includes(null) ? `Write each network as ${networkSyntax}.` : null;
  const { body, risk, problem } = {
    harmless: { body: { networks }, risk: '', problem: mistake },
    disruptive: {
      body: { networks, disruptive: true, loadMs: Number(load) },
      risk: disruptionWarning,
      problem: mistake,
    },
    power: {
      body: { pullPower: host },
      risk: cutWarning(host || 'the host'),
      problem: host ? null : 'Choose a host.',
    },
  }[level];
  return (
    <Dialog
      title="Qualify the cluster"
      submitLabel="Start"
      isDestructive={risk !== ''}
      disabledReason={problem}
      onSubmit={async () => route(runPath((await call('POST /v1/qualifications', { body })).id))}
    >
      <SelectField label="Level" options={levels} {...bind('level')} />
      {level === 'disruptive' && (
        <SelectField label="Duration of the load" options={loads} {...bind('load')} />
      )}
      {level === 'power' ? (
        <SelectField
          label="Host"
          hint={`${leader} serves this page and notes the writes. To test ${leader}, open the web UI of another host.`}
          options={[{ value: '', label: 'Choose a host' }, ...hosts]}
          {...bind('host')}
        />
      ) : (
        <TextField
          label="More networks to probe"
          hint={
            mistake ??
            'Such as br0:10,20-23 br1,mtu=9000. The networks of VMs and uplinks are always probed.'
          }
          requestKey="networks"
          {...bind('probed')}
        />
      )}
      {risk && <Notice tone="warning">{risk}</Notice>}
    </Dialog>
  );
}
