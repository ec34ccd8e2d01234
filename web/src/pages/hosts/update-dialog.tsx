// The dialog that begins a cluster update, with its plan.

import { useEffect, useState } from 'preact/hooks';
import type { RebootChoice } from '../../../../src/model/ha/update.ts';
import { roughDuration } from '../../../../src/model/text/rough-duration.ts';
import type { UpdatePlan } from '../../../../src/schema/cluster/update.ts';
import { type ApiError, asApiError, call } from '../../api/client.ts';
import { Facts } from '../../components/card.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { type Bound, CheckField, SelectField, useForm } from '../../components/fields.tsx';
import { ErrorState, Loading, Notice, Sentence } from '../../components/states.tsx';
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

function Turn({ host }: { host: UpdatePlan['hosts'][number] }) {
  const { vms, migrationMs, script, stuck, blockers } = host;
  return (
    <>
      <code>{script ?? 'apt-get upgrade'}</code>
      {vms > 0 && `, after about ${roughDuration(migrationMs)} for ${plural(vms, 'VM')}`}
      {[...stuck.map(({ name, reason }) => `VM ${name} stays. ${reason}`), ...blockers].map(
        (text) => (
          <p key={text} class="muted">
            <Sentence text={text} />
          </p>
        ),
      )}
    </>
  );
}

export function UpdateDialog() {
  const [body, bind] = useForm({ reboot: 'auto' as RebootChoice, allowDowntime: false });
  const [{ plan, error }, setState] = useState<{ plan?: UpdatePlan; error?: ApiError }>({});
  useEffect(() => {
    setState({});
    const abort = new AbortController();
    void call('POST /v1/cluster/update/plan', { body }, { signal: abort.signal })
      .then(
        (plan) => ({ plan }),
        (thrown: unknown) => ({ error: asApiError(thrown) }),
      )
      .then((state) => abort.signal.aborted || setState(state));
    return () => abort.abort();
  }, [body]);
  return (
    <Dialog
      title="Update the cluster"
      submitLabel="Begin the update"
      isDestructive={body.allowDowntime}
      disabledReason={plan === undefined ? 'There is no plan yet.' : plan.refusals[0]}
      onSubmit={() => call('POST /v1/cluster/update', { body })}
    >
      <p>One host at a time is emptied, runs its update script, and gets its VMs back.</p>
      <SelectField label="Reboot" options={reboots} {...bind('reboot')} />
      <DowntimeField {...bind('allowDowntime')} />
      {error && <ErrorState error={error} />}
      {!plan && !error && <Loading />}
      {plan && <Facts items={plan.hosts.map((host) => [host.name, <Turn host={host} />])} />}
      {plan && plan.refusals.length > 0 && (
        <Notice tone="danger" title="The update cannot begin">
          {plan.refusals.map((text) => (
            <p key={text}>{text}</p>
          ))}
        </Notice>
      )}
    </Dialog>
  );
}
