// The sites with their hosts, the dialog that sets a host's site, and the maintenance of a whole site.

import { MapPin, Wrench } from 'lucide-preact';
import { restartText } from '../../../../src/model/ha/evacuation.ts';
import { roundSize } from '../../../../src/model/quantities.ts';
import { namesText } from '../../../../src/model/text/names-text.ts';
import type { HostReply } from '../../../../src/schema/cluster/cluster.ts';
import type { SiteReply } from '../../../../src/schema/cluster/sites.ts';
import { call, path } from '../../api/client.ts';
import { cluster } from '../../api/live.ts';
import { useResource } from '../../api/resource.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Facts } from '../../components/card.tsx';
import { confirm, Dialog, openDialog } from '../../components/dialog.tsx';
import { CheckField, TextField, useForm } from '../../components/fields.tsx';
import { toastDone } from '../../components/outcome.tsx';
import { Loaded, LoadedCard, Notice, Paragraphs } from '../../components/states.tsx';
import type { Column } from '../../components/table.tsx';
import { actionsColumn, TableCard } from '../../components/table.tsx';
import { plural } from '../../format.ts';
import { Blockers, bothOf, Leaving, StuckVms } from './maintenance.tsx';

const pollMs = 3000;
const progressPollMs = 1000;
const maxListed = 8;

function SiteDialog({ host: { name: host, site: before } }: { host: HostReply }) {
  const [form, bind] = useForm({ site: before ?? '' });
  const known = [...new Set(cluster.value?.hosts.flatMap(({ site }) => site ?? []))].sort();
  async function save(): Promise<void> {
    const body = { site: form.site.trim() || null };
    toastDone(`Saved the site of ${host}`, await call('PUT /v1/hosts/:host/site', { host, body }));
  }
  return (
    <Dialog title={`Site of ${host}`} onSubmit={save}>
      <p>Replicas and votes then spread over the sites, and VMs follow their placement rules.</p>
      <TextField
        label="Site"
        requestKey="site"
        hint={`${known.length === 0 ? 'A room or a rack' : `${known.join(', ')}, or a new name`}. Leave it empty for no site.`}
        {...bind('site')}
      />
    </Dialog>
  );
}

export function SetSiteButton({ host }: { host: HostReply }) {
  return (
    <Button
      icon={MapPin}
      needs="PUT /v1/hosts/:host/site"
      onClick={() => openDialog(<SiteDialog host={host} />)}
    >
      Set site
    </Button>
  );
}

function EnterDialog({ site: { name: site, hosts } }: { site: SiteReply }) {
  const verdict = useResource('GET /v1/cluster/ok-to-stop', { query: { hosts: hosts.join() } });
  const status = useResource('GET /v1/sites/:site/maintenance', { site });
  const stuck = status.data?.stuck ?? [];
  const moving = (verdict.data?.vms ?? []).filter((vm) => !stuck.some(({ name }) => name === vm));
  const [form, bind] = useForm({ force: false });
  const restarts = (status.data?.hosts ?? []).flatMap(({ host, restarts: vms = [] }) =>
    vms.map((vm) => restartText(host, vm)),
  );
  const body = { on: true, ...form, ...(restarts.length > 0 && { allowRestart: true }) };
  return (
    <Dialog
      title={`Put site ${site} in maintenance?`}
      submitLabel="Enter maintenance"
      isDestructive={form.force || restarts.length > 0}
      onSubmit={() => call('PUT /v1/sites/:site/maintenance', { site, body })}
    >
      <Loaded resource={bothOf(verdict, status)}>
        {([found]) => (
          <>
            <StuckVms place={`site ${site}`} vms={stuck} />
            {found.vms.length === 0 && <p>No VM runs in it, and none will be placed there.</p>}
            {moving.length > 0 && (
              <p>{`${plural(moving.length, 'VM')} will move to other sites: ${namesText(moving)}.`}</p>
            )}
            {restarts.length > 0 && (
              <Notice tone="warning" title={`${plural(restarts.length, 'VM')} will be restarted`}>
                <Paragraphs texts={restarts} />
              </Notice>
            )}
            {!found.ok && <Blockers host={`site ${site}`} verdict={found} />}
            <CheckField
              label="Enter even if VMs or disks depend on it"
              hint="They keep working only while its hosts are up."
              {...bind('force')}
            />
          </>
        )}
      </Loaded>
    </Dialog>
  );
}

function MaintenanceButton({ site }: { site: SiteReply }) {
  const leave = () =>
    confirm({
      title: `End the maintenance of site ${site.name}?`,
      body: 'Its hosts take VMs again, and the VMs that left them migrate back.',
      action: 'Leave maintenance',
      isDestructive: false,
      run: () => call('PUT /v1/sites/:site/maintenance', { site: site.name, body: { on: false } }),
    });
  return (
    <Button
      icon={Wrench}
      needs="PUT /v1/sites/:site/maintenance"
      onClick={site.maintenance ? leave : () => openDialog(<EnterDialog site={site} />)}
    >
      {site.maintenance ? 'Leave' : 'Enter'} maintenance
    </Button>
  );
}

function MaintenanceCard({ site }: { site: string }) {
  const status = useResource('GET /v1/sites/:site/maintenance', { site, everyMs: progressPollMs });
  return (
    <LoadedCard title={`Maintenance of site ${site}`} resource={status}>
      {({ hosts }) => {
        const vms = hosts.flatMap((it) => it.vms);
        const away = hosts.flatMap((it) => it.away).sort();
        const inService = hosts.flatMap(({ host, on }) => (on ? [] : host));
        const silent = hosts.flatMap(({ host, confirmed }) => (confirmed ? [] : host));
        return (
          <Facts
            items={[
              ['VMs left', vms.length === 0 ? 'None' : vms.length],
              ...vms.slice(0, maxListed).map((vm) => [vm.name, <Leaving {...vm} />] as const),
              away.length > 0 && ['Will return', namesText(away)],
              inService.length > 0 && ['Not in maintenance', namesText(inService)],
              silent.length > 0 && ['Not confirmed by', namesText(silent)],
            ]}
          />
        );
      }}
    </LoadedCard>
  );
}

function SiteState({ hosts, absentHosts, maintenance }: SiteReply) {
  if (maintenance) return <Badge tone="info">Maintenance</Badge>;
  if (absentHosts.length === 0) return <Badge tone="good">Up</Badge>;
  if (absentHosts.length === hosts.length) return <Badge tone="danger">Unreachable</Badge>;
  return <Badge tone="warning">Without {namesText(absentHosts)}</Badge>;
}

const hostLink = (name: string) => (
  <a key={name} href={path`/hosts/${name}`}>
    {name}
  </a>
);

const siteColumns: Column<SiteReply>[] = [
  { header: 'Site', cell: ({ name }) => <strong>{name}</strong> },
  { header: 'State', cell: (site) => <SiteState {...site} /> },
  { header: 'Hosts', cell: ({ hosts }) => <div class="row">{hosts.map(hostLink)}</div> },
  { header: 'VMs', align: 'end', secondary: true, cell: ({ vms }) => vms },
  {
    header: 'Memory for VMs',
    align: 'end',
    secondary: true,
    cell: ({ memoryBytes }) => (memoryBytes === 0 ? '–' : roundSize(memoryBytes)),
  },
  actionsColumn((site) => <MaintenanceButton site={site} />),
];

const hostColumns: Column<HostReply>[] = [
  { header: 'Host', cell: ({ name }) => hostLink(name) },
  actionsColumn((host) => <SetSiteButton host={host} />),
];

export function Sites({ hosts }: { hosts: readonly HostReply[] }) {
  const sites = useResource('GET /v1/sites', { everyMs: pollMs });
  const without = hosts.filter(({ site }) => site === null);
  return (
    <Loaded resource={sites}>
      {(all) => (
        <>
          {all.length > 0 && <TableCard label="Sites" columns={siteColumns} rows={all} />}
          {all.map((it) => it.maintenance && <MaintenanceCard key={it.name} site={it.name} />)}
          {without.length > 0 && (
            <TableCard title="Hosts without a site" columns={hostColumns} rows={without} />
          )}
        </>
      )}
    </Loaded>
  );
}
