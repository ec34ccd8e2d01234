// Rules, the reserve and maintenance for whole sites, in two rooms of two hosts with a witness.

import { expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { Cluster, type ClusterOptions, GiB } from '../../../support/cluster.ts';
import { definition, start } from './support.ts';

const [east, west] = [
  ['host-1', 'host-2'],
  ['host-3', 'host-4'],
];
const layout: ClusterOptions = {
  hosts: 5,
  witnesses: ['host-5'],
  sites: ['east', 'east', 'west', 'west', 'third'],
  writeIntervalMs: 10_000,
};
const inEast = { hosts: [], sites: ['east'] };
const bySite = { separate: 'db', separateBy: 'site' } as const;

/** Requests go through the witness, which outlives both rooms. */
async function rooms(vms: Record<string, Partial<VmRequest> & { on?: string }>) {
  const cluster = await Cluster.started(layout);
  const { manager } = cluster.machine('host-5');
  for (const [name, { on, ...rules }] of Object.entries(vms)) {
    await cluster.wait(manager.createVm(definition(name, rules)));
    await cluster.run(300);
    if (on !== undefined) await start(cluster, name, on);
  }
  const siteOf = (vm: string) => {
    const [host = ''] = cluster.running(vm);
    return east.includes(host) ? 'east' : west.includes(host) ? 'west' : null;
  };
  const why = async (vm: string) => JSON.stringify(await cluster.wait(manager.why.vm(vm)));
  const crash = (hosts: readonly string[]) => {
    for (const host of hosts) cluster.machine(host).crash();
  };
  return { cluster, manager, siteOf, why, crash };
}

it('a VM that requires a site waits for it, and one that prefers it fails over and comes back', async () => {
  const { cluster, siteOf, why, crash } = await rooms({
    must: { on: 'host-1', affinity: { ...inEast, required: true } },
    should: { on: 'host-1', affinity: { ...inEast, failback: true } },
  });
  crash(east);
  await cluster.until(() => siteOf('should') === 'west', 20_000);
  await cluster.run(3000);
  expect(siteOf('must')).toBe(null);
  expect(await why('must')).toContain('its affinity allows only host-1, host-2 (site east)');
  expect(await why('should')).toContain('It prefers host-1, host-2 (site east). HA migrates it');
  await cluster.machine('host-2').boot();
  await cluster.until(() => siteOf('must') === 'east' && siteOf('should') === 'east', 90_000, 500);
});

it('rivals by site move apart, and a required one waits rather than join the other', async () => {
  const { cluster, manager, siteOf, why, crash } = await rooms({
    a: { on: 'host-1', separate: 'db' },
    b: { on: 'host-2', separate: 'db' },
  });
  await cluster.wait(manager.changeVm('a', { separateBy: 'site', separateRequired: true }));
  await cluster.run(500);
  await expect(
    cluster.wait(manager.createVm(definition('c', { ...bySite, separateRequired: true }))),
  ).rejects.toThrow(/a, b and c must run in different sites .* only site east and site west/);
  await cluster.until(
    () => [siteOf('a'), siteOf('b')].map(String).sort().join() === 'east,west',
    30_000,
  );
  await cluster.run(3000);
  const [lost, kept] = siteOf('a') === 'west' ? ['a', 'b'] : ['b', 'a'];
  const { failures } = await cluster.wait(manager.capacity.whatIf({ sites: ['west'] }));
  expect(failures[0]?.lost).toMatchObject([{ name: lost, cause: 'rules' }]);
  crash(west);
  await cluster.run(15_000);
  expect(siteOf(lost)).toBe(null);
  expect(await why(lost)).toContain(`it must run apart from ${kept} in site east`);
  await cluster.wait(manager.changeVm('a', { separateRequired: false }));
  await cluster.until(() => siteOf(lost) === 'east', 15_000);
  await cluster.run(1000);
  expect(cluster.running(lost)).not.toEqual(cluster.running(kept));
  expect(await why(lost)).toContain('It shares site east with another VM');
});

it('rules follow a host that changes its site, also one that was down meanwhile', async () => {
  const { cluster, manager, crash } = await rooms({
    must: { on: 'host-1', affinity: { ...inEast, required: true } },
  });
  const set = (host: string, site: string) => cluster.wait(manager.sites.set(host, { site }));
  crash(['host-2']);
  await cluster.run(5000);
  await set('host-2', 'west');
  await expect(set('host-1', 'west')).rejects.toThrow('which is required by VM must');
  await cluster.machine('host-2').boot();
  await set('host-4', 'east');
  await set('host-1', 'west');
  await cluster.until(() => cluster.running('must').join() === 'host-4', 30_000);
  const seen = cluster.machine('host-2').manager.hosts();
  expect(seen.map(({ site }) => site)).toEqual(['west', 'west', 'west', 'east', 'third']);
});

it('the reserve for a site refuses a start that the reserve for a host admits', async () => {
  const large = { memoryBytes: 5 * GiB };
  const { cluster, manager } = await rooms({
    a: { ...large, on: 'host-1' },
    b: { ...large, on: 'host-3' },
    c: large,
  });
  const { admission } = manager.capacity;
  await cluster.wait(admission.set({ siteFailure: true, action: 'refuse' }));
  await expect(cluster.wait(manager.startVm('c', {}))).rejects.toThrow(
    /1 host failure or the loss of a site: if site \w+ failed, VM \w would be down/,
  );
  await cluster.wait(admission.set({ siteFailure: false }));
  await start(cluster, 'c');
  expect((await cluster.wait(admission.set({ siteFailure: true }))).problem).toMatch(/^if site/);
  const { warnings } = await cluster.wait(manager.capacity.forecast());
  expect(warnings.map(({ code }) => code)).toEqual(['reserve-broken']);
});

it('a site is emptied into the other one, can be switched off, and gets its VMs back', async () => {
  const { cluster, manager, siteOf, crash } = await rooms({
    a: { on: 'host-1', affinity: inEast },
    b: { on: 'host-2', affinity: inEast },
  });
  const { ofSite } = manager.maintenance;
  // As if the asked host had died after the first of its writes: host-2 still takes VMs, and `a` prefers it.
  const order = { since: 0, evacuateData: false, isOfSite: true } as const;
  await cluster.wait(
    cluster.machine('host-5').host!.settings.change('maintenance', () => order, 'host-1'),
  );
  await cluster.until(() => cluster.running('a').some((host) => host !== 'host-1'), 20_000);
  expect(siteOf('a')).toBe('west');
  await cluster.wait(ofSite.set('east', { on: true }));
  await cluster.until(() => siteOf('b') === 'west', 20_000);
  await expect(cluster.wait(ofSite.set('west', { on: true }))).rejects.toThrow(
    /^Site west cannot go into maintenance: a would lose/,
  );
  await cluster.run(2000);
  crash(east);
  const writes = cluster.writes('a');
  await cluster.until(() => cluster.writes('a') > writes + 1, 40_000, 500);
  for (const host of east) await cluster.machine(host).boot();
  await cluster.wait(ofSite.set('east', { on: false }));
  const places = () => [...cluster.running('a'), ...cluster.running('b')].join();
  await cluster.until(() => places() === east.join(), 60_000, 500);
  expect([cluster.boots('a'), cluster.boots('b')]).toEqual([1, 1]);
});

it('the maintenance of a site is refused for VMs that cannot leave, and leaves that of one host alone', async () => {
  const large = { memoryBytes: 5 * GiB };
  const { cluster, manager } = await rooms({
    must: { on: 'host-1', affinity: { ...inEast, required: true } },
    b: { ...large, on: 'host-3' },
    c: { ...large, on: 'host-4' },
    loose: { ...large, protected: false },
  });
  await cluster.machine('host-1').startVm('loose');
  await cluster.run(1000);
  const set = (body: { on: boolean; force?: true }) =>
    cluster.wait(manager.maintenance.ofSite.set('east', body));
  const inMaintenance = () => manager.hosts().flatMap((it) => (it.maintenance ? it.name : []));
  await expect(set({ on: true })).rejects.toThrow(
    /VM loose cannot leave it: host-3 has .* free memory.*; VM must cannot leave it: its affinity allows only host-1, host-2 \(site east\)$/,
  );
  expect(inMaintenance()).toEqual([]);
  await cluster.wait(manager.maintenance.set('host-2', { on: true }));
  await set({ on: true, force: true });
  await expect(cluster.wait(manager.sites.set('host-3', { site: 'east' }))).rejects.toThrow(
    'Site east is in maintenance',
  );
  await set({ on: false });
  await cluster.run(1000);
  expect(inMaintenance()).toEqual(['host-2']);
});

it('a host keeps its site if required rules could no longer hold without that', async () => {
  const required = { ...bySite, separateRequired: true };
  const { cluster, manager } = await rooms({
    a: { on: 'host-1', ...required },
    b: { on: 'host-3', ...required },
    c: { separate: 'web', separateRequired: true, affinity: { ...inEast, required: true } },
    d: { separate: 'web', separateRequired: true, affinity: { ...inEast, required: true } },
  });
  const set = (host: string, site: string, force = false) =>
    cluster.wait(manager.sites.set(host, { site, force }));
  await expect(set('host-2', 'west')).rejects.toThrow('c and d must run apart');
  expect((await set('host-3', 'east')).warnings).toEqual([
    'VM a now breaks a required rule: it must run apart from b in site east (anti-affinity group db)',
    'VM b now breaks a required rule: it must run apart from a in site east (anti-affinity group db)',
  ]);
  await expect(set('host-4', 'east')).rejects.toThrow('a and b must run in different sites');
  expect(manager.sites.list().map(({ name }) => name)).toContain('west');
  expect((await set('host-4', 'east', true)).warnings?.[0]).toContain('may use only site east');
  // A contradiction that is there already blocks no change.
  await set('host-5', 'office');
  await set('host-4', 'west');
});
