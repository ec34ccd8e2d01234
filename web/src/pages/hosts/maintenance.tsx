// Entering and leaving maintenance, and the progress of emptying a host.

import { Wrench } from 'lucide-preact';
import { useEffect, useState } from 'preact/hooks';
import {
  estimateText,
  lateShutdownText,
  restartText,
  stuckText,
} from '../../../../src/model/ha/evacuation.ts';
import { namesText } from '../../../../src/model/text/names-text.ts';
import type { HostReply } from '../../../../src/schema/cluster/cluster.ts';
import type {
  MaintenanceReply,
  StopVerdictReply,
  StuckVm,
} from '../../../../src/schema/cluster/maintenance.ts';
import { call } from '../../api/client.ts';
import { type Resource, useResource } from '../../api/resource.ts';
import { NotedBadge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { confirm, Dialog, openDialog } from '../../components/dialog.tsx';
import { CheckField, useForm } from '../../components/fields.tsx';
import { Progress } from '../../components/progress.tsx';
import {
  Loaded,
  LoadedCard,
  Notice,
  Paragraph,
  Paragraphs,
  Sentence,
} from '../../components/states.tsx';
import { formatTime, plural } from '../../format.ts';

const progressPollMs = 1000;
const idlePollMs = 30_000;
const maxListed = 8;

function useStopVerdict(host: string) {
  return useResource('GET /v1/cluster/ok-to-stop', { query: { hosts: host } });
}

export function Blockers({
  host,
  verdict: { blockers },
}: {
  host: string;
  verdict: StopVerdictReply;
}) {
  return (
    <Notice
      tone="danger"
      title={`${plural(blockers.length, 'object')} would be inaccessible without ${host}`}
    >
      <Paragraphs texts={blockers.map(({ text }) => text)} most={maxListed} />
    </Notice>
  );
}

function Estimate({ status: { host, estimate, stuck } }: { status: MaintenanceReply }) {
  if (estimate === undefined) return null;
  return (
    <>
      <p>{estimateText(host, estimate, stuck)}</p>
      {!estimate.fitsShutdown && (
        <Notice tone="warning" title={`Do not shut ${host} down before it is empty`}>
          {lateShutdownText()}
        </Notice>
      )}
    </>
  );
}

/** `place` is a host, or such as `site east`. */
export function StuckVms({ place, vms }: { place: string; vms: readonly StuckVm[] }) {
  if (vms.length === 0) return null;
  return (
    <Notice
      tone="warning"
      title={`${plural(vms.length, 'VM')} cannot move, so ${place} will not become empty`}
    >
      <Paragraphs texts={vms.map((vm) => stuckText(place, vm))} most={maxListed} />
    </Notice>
  );
}

/** A dialog promises nothing until it has both. */
export function bothOf<A, B>(a: Resource<A>, b: Resource<B>): Resource<readonly [A, B]> {
  if (a.data !== undefined && b.data !== undefined) return { data: [a.data, b.data] };
  const error = a.error ?? b.error;
  return error === undefined ? {} : { error };
}

function EnterDialog({ host }: { host: string }) {
  const verdict = useStopVerdict(host);
  const status = useResource('GET /v1/hosts/:host/maintenance', { host });
  const [form, bind] = useForm({ evacuateData: false, force: false });
  const { restarts = [], stuck = [] } = status.data ?? {};
  const migrating = (verdict.data?.vms ?? []).filter(
    (vm) => ![...restarts, ...stuck].some(({ name }) => name === vm),
  );
  const body = { on: true, ...form, ...(restarts.length > 0 && { allowRestart: true }) };
  return (
    <Dialog
      title={`Put ${host} in maintenance?`}
      submitLabel="Enter maintenance"
      isDestructive={form.force || restarts.length > 0}
      onSubmit={() => call('PUT /v1/hosts/:host/maintenance', { host, body })}
    >
      <Loaded resource={bothOf(verdict, status)}>
        {([found, forecast]) => (
          <>
            <StuckVms place={host} vms={stuck} />
            {found.vms.length === 0 && <p>No VM runs on it, and none will be placed there.</p>}
            {migrating.length > 0 && (
              <p>{`${plural(migrating.length, 'VM')} will migrate to other hosts, and return afterwards: ${namesText(migrating)}.`}</p>
            )}
            {restarts.length > 0 && (
              <Notice tone="warning" title={`${plural(restarts.length, 'VM')} will be restarted`}>
                <Paragraphs texts={restarts.map((vm) => restartText(host, vm))} />
              </Notice>
            )}
            <Estimate status={forecast} />
            {!found.ok && <Blockers host={host} verdict={found} />}
            <CheckField
              label="Also move its data"
              hint="Moves its replicas and votes to other hosts. For a long absence, or before you remove it."
              {...bind('evacuateData')}
            />
            {!found.ok && (
              <CheckField
                label="Enter anyway"
                hint="These objects stay accessible only while the host is up."
                {...bind('force')}
              />
            )}
          </>
        )}
      </Loaded>
    </Dialog>
  );
}

export function MaintenanceButton({ host: { name, maintenance } }: { host: HostReply }) {
  const leave = () =>
    confirm({
      title: `End the maintenance of ${name}?`,
      body: 'It takes VMs again, and the VMs that left it migrate back.',
      action: 'Leave maintenance',
      isDestructive: false,
      run: () => call('PUT /v1/hosts/:host/maintenance', { host: name, body: { on: false } }),
    });
  return (
    <Button
      icon={Wrench}
      needs="PUT /v1/hosts/:host/maintenance"
      onClick={maintenance ? leave : () => openDialog(<EnterDialog host={name} />)}
    >
      {maintenance ? 'Leave' : 'Enter'} maintenance
    </Button>
  );
}

const waits = {
  pending: ['Pending', 'neutral'],
  blocked: ['Blocked', 'danger'],
  stopping: ['Stopping', 'neutral'],
} as const;

export function Leaving({ name, state, to, percent, problem }: MaintenanceReply['vms'][number]) {
  if (state === 'migrating') {
    return (
      <Progress
        label={`Migration of ${name}`}
        fraction={percent === null ? null : percent / 100}
        text={`Migrating to ${to}`}
      />
    );
  }
  return <NotedBadge word={waits[state]} note={problem && <Sentence text={problem} />} />;
}

function Drain({ status }: { status: MaintenanceReply }) {
  const { host, vms, away, replicas, votes, evacuateData, dataProblem } = status;
  const verdict = useStopVerdict(host).data;
  const isEmpty = vms.length === 0 && (!evacuateData || replicas + votes === 0);
  const total = vms.length + away.length;
  return (
    <div class="stack">
      {!status.confirmed && (
        <Notice tone="warning" title={`${host} has not confirmed its maintenance`}>
          It does so when it is reached again. Until then, VMs may run there.
        </Notice>
      )}
      {status.confirmed && isEmpty && verdict?.ok && (
        <Notice tone="good" title={`${host} has no VMs, and can be shut down`} />
      )}
      {verdict?.ok === false && <Blockers host={host} verdict={verdict} />}
      {vms.length > 0 && (
        <Progress
          label="VMs that have left"
          fraction={away.length / total}
          text={`${away.length} of ${plural(total, 'VM')} moved`}
        />
      )}
      <Estimate status={status} />
      <Facts
        items={[
          ...vms.slice(0, maxListed).map((vm) => [vm.name, <Leaving {...vm} />] as const),
          vms.length > maxListed && ['More VMs', vms.length - maxListed],
          away.length > 0 && ['Will return', namesText(away)],
          [
            'Its data',
            <>
              {plural(replicas, 'replica')} and {plural(votes, 'vote')}{' '}
              {evacuateData ? 'left to move' : 'stay on it'}
              {dataProblem !== null && <Paragraph text={dataProblem} isMuted />}
            </>,
          ],
          status.since !== null && ['In maintenance since', formatTime(status.since)],
        ]}
      />
    </div>
  );
}

function ReturningVms({ vms }: { vms: MaintenanceReply['vms'] }) {
  if (vms.length === 0) return null;
  return (
    <Card title={`${plural(vms.length, 'VM')} returning`}>
      <Facts
        items={[
          ...vms.slice(0, maxListed).map((vm) => [vm.name, <Leaving {...vm} />] as const),
          vms.length > maxListed && ['More VMs', vms.length - maxListed],
        ]}
      />
    </Card>
  );
}

/** The progress of the host's maintenance, and afterwards that of the VMs' return. */
export function MaintenanceCard({ host, isOn }: { host: string; isOn: boolean }) {
  const [isBusy, setBusy] = useState(true);
  const everyMs = isOn || isBusy ? progressPollMs : idlePollMs;
  const status = useResource('GET /v1/hosts/:host/maintenance', {
    host,
    everyMs,
    when: ({ type }) => type.startsWith('host.'),
  });
  const { on, away = [], returning = [] } = status.data ?? {};
  const hasWork = on !== false || away.length > 0;
  useEffect(() => setBusy(hasWork), [hasWork]);
  if (!isOn || on === false) return <ReturningVms vms={returning} />;
  return (
    <LoadedCard title="Maintenance" resource={status}>
      {(found) => <Drain status={found} />}
    </LoadedCard>
  );
}
