// The dialog that begins a cluster update, with its plan.

import { restartText } from '../../../../src/model/ha/evacuation.ts';
import { type RebootChoice, secondRestartTexts } from '../../../../src/model/ha/update.ts';
import { roughDuration } from '../../../../src/model/text/rough-duration.ts';
import type { UpdatePlan } from '../../../../src/schema/cluster/update.ts';
import { call } from '../../api/client.ts';
import { useAnswer } from '../../api/resource.ts';
import { Facts } from '../../components/card.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { type Bound, CheckField, SelectField, useForm } from '../../components/fields.tsx';
import { ErrorState, Loading, Notice, Paragraphs } from '../../components/states.tsx';
import { plural } from '../../format.ts';

const reboots = { auto: 'If a host needs it', always: 'Always', never: 'Never' };

export function DowntimeField(props: Bound<boolean>) {
  return (
    <CheckField
      label="Allow downtime"
      hint="Go on although VMs cannot migrate, or objects depend on one host. A reboot interrupts them."
      {...props}
    />
  );
}

export function RestartField(props: { value: boolean; onChange: (value: boolean) => void }) {
  return (
    <CheckField
      label="Allow restarts"
      hint="VMs with PCI or USB devices cannot migrate. They are shut down, and started again."
      {...props}
    />
  );
}

function Turn({ host }: { host: UpdatePlan['hosts'][number] }) {
  const { vms, migrationMs, script, stuck, blockers } = host;
  const stays = stuck.map(({ name, reason }) => `VM ${name} stays. ${reason}`);
  return (
    <>
      <code>{script ?? 'apt-get upgrade'}</code>
      {migrationMs > 0 && `, after about ${roughDuration(migrationMs)} for ${plural(vms, 'VM')}`}
      <Paragraphs texts={stays} most={10} isMuted />
      <Paragraphs texts={blockers} most={3} isMuted />
    </>
  );
}

export function UpdateDialog() {
  const [body, bind] = useForm({
    reboot: 'auto' as RebootChoice,
    allowDowntime: false,
    allowRestart: false,
  });
  const { data: plan, error } = useAnswer(JSON.stringify(body), (signal) =>
    call('POST /v1/cluster/update/plan', { body }, { signal }),
  );
  const restarts = (plan?.hosts ?? []).flatMap(({ name, restarts = [] }) =>
    restarts.map((vm) => restartText(name, vm)),
  );
  return (
    <Dialog
      title="Update the cluster"
      submitLabel="Begin the update"
      isDestructive={body.allowDowntime || body.allowRestart}
      disabledReason={plan === undefined ? 'There is no plan yet.' : plan.refusals[0]}
      onSubmit={() => call('POST /v1/cluster/update', { body })}
    >
      <p>One host at a time is emptied, runs its update script, and gets its VMs back.</p>
      <SelectField label="Reboot" options={reboots} {...bind('reboot')} />
      <DowntimeField {...bind('allowDowntime')} />
      {(restarts.length > 0 || body.allowRestart) && <RestartField {...bind('allowRestart')} />}
      {plan && restarts.length > 0 && (
        <Notice tone="warning" title={`${plural(restarts.length, 'VM')} must be restarted`}>
          <Paragraphs texts={[...restarts, ...secondRestartTexts(plan.hosts)]} />
        </Notice>
      )}
      {error && <ErrorState error={error} />}
      {!plan && !error && <Loading />}
      {plan && <Facts items={plan.hosts.map((host) => [host.name, <Turn host={host} />])} />}
      {plan && plan.refusals.length > 0 && (
        <Notice tone="danger" title="The update cannot begin">
          <Paragraphs texts={plan.refusals} />
        </Notice>
      )}
    </Dialog>
  );
}
