// One host: why it does or does not take VMs and data, what it has, and its maintenance.

import { ScrollText, Server } from 'lucide-preact';
import { useRoute } from 'preact-iso';
import type { ReplyOf } from '../../../../src/api/routes/call.ts';
import { roundSize } from '../../../../src/model/quantities.ts';
import { namesText } from '../../../../src/model/text/names-text.ts';
import type { HostReply } from '../../../../src/schema/cluster/cluster.ts';
import type { HostExplanationReply } from '../../../../src/schema/monitoring/why.ts';
import { path } from '../../api/client.ts';
import { cluster, clusterError } from '../../api/live.ts';
import { useResource } from '../../api/resource.ts';
import { HostCharts } from '../../charts/load-charts.tsx';
import { Badge, badge } from '../../components/badge.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState, Loaded, Loading } from '../../components/states.tsx';
import { plural } from '../../format.ts';
import { memoryByHost } from '../../picture/live-scene.ts';
import { PassthroughDevices } from '../pools/host-devices.tsx';
import { stateOf } from '../vms/vm-state.tsx';
import { HostDevices } from './devices.tsx';
import { FenceAgentCard } from './fence-agent.tsx';
import { Findings } from './findings.tsx';
import { useHostDetails } from './host-details.ts';
import { HostBadges, isConnected } from './host-state.tsx';
import { IoWorkers } from './io-workers.tsx';
import { Machine, Resources, Software } from './machine.tsx';
import { MaintenanceButton, MaintenanceCard } from './maintenance.tsx';
import { LostVms, Removal } from './outage.tsx';
import { Replacement } from './replacement.tsx';
import { SetSiteButton } from './sites.tsx';
import { useWhatIf } from './use-what-if.ts';
import { Outcome } from './what-if.tsx';

type Vm = ReplyOf<'GET /v1/vms'>[number];

const whyPollMs = 4000;
const maxVms = 60;
const parent = { label: 'Hosts', href: '/hosts' };

function Contacts({ seenBy, notSeenBy }: HostExplanationReply['haNetwork']) {
  if (notSeenBy.length === 0)
    return seenBy.length === 0 ? 'No other host is up' : `Seen by ${namesText(seenBy)}`;
  return (
    <>
      {seenBy.length < notSeenBy.length && (
        <Badge tone="danger">{seenBy.length === 0 ? 'Not seen' : 'Partitioned'}</Badge>
      )}
      {seenBy.length > 0 && (
        <p>
          Seen by {namesText(seenBy)}; not by {namesText(notSeenBy)}
        </p>
      )}
    </>
  );
}

const intakes = {
  yes: ['Yes', 'good'],
  limited: ['Limited', 'warning'],
  no: ['No', 'neutral'],
} as const;

function Status({ host, answer }: { host: HostReply; answer: HostExplanationReply | undefined }) {
  const whatIf = useWhatIf({ hosts: [host.name] });
  return (
    <Card title="Status">
      <Facts
        items={[
          ['HA network', answer && <Contacts {...answer.haNetwork} />],
          ['Storage network', answer && <Contacts {...answer.storageNetwork} />],
          ['Takes VMs', answer && badge(intakes[answer.takesVms])],
          ['Takes data', answer && badge(intakes[answer.takesData])],
          host.state !== 'hostDown' && [
            'If it fails now',
            whatIf.error?.message ??
              whatIf.data?.failures.map((failure) => (
                <Outcome failure={failure} isPartial={whatIf.data?.limitation !== undefined} />
              )),
          ],
        ]}
      />
    </Card>
  );
}

function Vms({ vms }: { vms: readonly Vm[] }) {
  return (
    <Card title={vms.length === 0 ? 'VMs' : plural(vms.length, 'VM')}>
      {vms.length === 0 && <p class="muted">No VM is known to run on this host.</p>}
      <div class="row">
        {vms.slice(0, maxVms).map((vm) => (
          <a key={vm.id} class="button" href={path`/vms/${vm.name}`}>
            {vm.name}
            {stateOf(vm)[1] === 'good' ? (
              <small class="muted">{roundSize(vm.spec.memoryBytes)}</small>
            ) : (
              badge(stateOf(vm))
            )}
          </a>
        ))}
        {vms.length > maxVms && <span class="muted">and {vms.length - maxVms} more</span>}
      </div>
    </Card>
  );
}

/** `polled` is from the status, which lacks the addresses, the versions and the drives. */
function Details({ polled }: { polled: HostReply }) {
  const { name, outage } = polled;
  const host = useHostDetails({ repair: true }).data?.find((it) => it.name === name) ?? polled;
  const why = useResource('GET /v1/hosts/:host/why', { host: name, everyMs: whyPollMs });
  const vms = (useResource('GET /v1/vms', {}).data ?? []).filter(
    (vm) => vm.host === name && vm.power !== 'off',
  );
  return (
    <>
      <Loaded resource={why}>{(found) => <Findings explanation={found} />}</Loaded>
      {outage && <LostVms outage={outage} />}
      {host !== polled && <Replacement host={host} />}
      {(polled.maintenance || isConnected(polled)) && (
        <MaintenanceCard host={name} isOn={Boolean(polled.maintenance)} />
      )}
      <div class="grid host-cards">
        {!outage && <Status host={polled} answer={why.data} />}
        {!outage && <Resources host={host} vmBytes={memoryByHost(vms, [host]).get(name) ?? 0} />}
        <Machine host={host} />
        <Software host={host} />
      </div>
      {!outage && <Vms vms={vms} />}
      <HostDevices host={host} />
      <FenceAgentCard host={name} />
      {isConnected(polled) && <IoWorkers host={name} />}
      {isConnected(polled) && <PassthroughDevices host={name} />}
      {polled.state !== 'hostDown' && <HostCharts host={name} />}
      {why.data?.reason === 'down' && !polled.grace && <Removal host={name} />}
    </>
  );
}

export function HostPage() {
  const name = useRoute().params['host'] ?? '';
  const host = cluster.value?.hosts.find((it) => it.name === name);
  if (host === undefined) {
    return (
      <Page title={name} parent={parent}>
        {cluster.value ? (
          <EmptyState icon={Server} title="The cluster has no such host." />
        ) : (
          <Loading error={clusterError.value} />
        )}
      </Page>
    );
  }
  const actions = (
    <>
      <a class="button" href={path`/events?host=${name}`}>
        <ScrollText size={16} aria-hidden="true" />
        Events
      </a>
      <SetSiteButton host={host} />
      <MaintenanceButton host={host} />
    </>
  );
  return (
    <Page title={name} parent={parent} badges={<HostBadges host={host} />} actions={actions}>
      <Details key={name} polled={host} />
    </Page>
  );
}
