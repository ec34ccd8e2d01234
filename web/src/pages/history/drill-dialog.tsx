// The dialog that starts a drill. It names the guests, and rehearses the failure first.

import { useLocation } from 'preact-iso';
import { type DrillKind, predictionOf, rehearsedRefusals } from '../../../../src/model/ha/drill.ts';
import type {
  DrillPlan,
  DrillRequest,
  DrillSubject,
} from '../../../../src/schema/cluster/drills.ts';
import { call } from '../../api/client.ts';
import { cluster } from '../../api/live.ts';
import { useAnswer, useResource } from '../../api/resource.ts';
import { Dialog } from '../../components/dialog.tsx';
import { CheckField, SelectField, useForm } from '../../components/fields.tsx';
import { ErrorState, Notice, Paragraphs } from '../../components/states.tsx';
import { formatDuration, plural } from '../../format.ts';

type Prepared = DrillPlan & Pick<DrillRequest, 'prediction'>;

async function prepare(
  query: DrillSubject,
  rehearses: boolean,
  signal: AbortSignal,
): Promise<Prepared> {
  const plan = await call('GET /v1/drills/plan', { query }, { signal });
  if (!rehearses || plan.refusals.length > 0) return plan;
  const { rehearseOne } = await import('../rehearsal/pool.ts');
  const model = await call('GET /v1/cluster/model');
  const { result } = await rehearseOne(model, `${plan.kind}:${plan.name}`, signal);
  return { ...plan, refusals: rehearsedRefusals(result), prediction: predictionOf(result) };
}

function Plan({ plan: { kind, host, guests, awayMs, refusals } }: { plan: Prepared }) {
  if (refusals.length > 0) {
    return (
      <Notice tone="danger" title="This drill is refused">
        <Paragraphs texts={refusals.map((text) => `${text}.`)} />
      </Notice>
    );
  }
  return (
    <Notice
      tone="warning"
      title={`It kills ${plural(guests.length, 'guest')}, as a power cut would`}
    >
      <p>{guests.map(({ name }) => name).join(', ')}</p>
      {kind === 'host' && (
        <p>
          {host} is cut off, and returns by itself after {formatDuration(awayMs)}.
        </p>
      )}
    </Notice>
  );
}

export function DrillDialog() {
  const { route } = useLocation();
  const vms = useResource('GET /v1/vms', {}).data ?? [];
  const [{ chosen, rehearses }, bind] = useForm({ chosen: '', rehearses: true });
  // The plan is not refreshed: what the user has read is what is confirmed.
  const { data: plan, error } = useAnswer(`${chosen} ${rehearses}`, async (signal) => {
    const [kind, name] = chosen.split(':') as [DrillKind, string?];
    return name === undefined ? undefined : prepare({ kind, name }, rehearses, signal);
  });
  const options = [
    { value: '', label: 'Choose a host or a VM' },
    ...(cluster.value?.hosts ?? []).map(({ name }) => ({
      value: `host:${name}`,
      label: `Host ${name}`,
    })),
    ...vms
      .filter(({ power }) => power === 'running')
      .map(({ name }) => ({ value: `vm:${name}`, label: `VM ${name}` })),
  ];
  async function start({ kind, name, guests, prediction }: Prepared): Promise<void> {
    await call('POST /v1/drills', {
      body: { kind, name, guests: guests.map(({ vm }) => vm), prediction },
    });
    route('/availability/drills');
  }
  return (
    <Dialog
      title="Run a drill"
      submitLabel="Kill and measure"
      isDestructive
      disabledReason={plan === undefined ? 'There is no plan yet.' : plan.refusals[0]}
      onSubmit={() => plan && start(plan)}
    >
      <SelectField label="What fails" options={options} {...bind('chosen')} />
      <CheckField label="Rehearse it in the simulator first" {...bind('rehearses')} />
      {error && <ErrorState error={error} />}
      {plan && <Plan plan={plan} />}
      {chosen !== '' && !plan && !error && (
        <p class="muted" role="status">
          Preparing the drill…
        </p>
      )}
    </Dialog>
  );
}
