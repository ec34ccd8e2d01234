// The examples of the pages on hosts, HA, maintenance and upgrades.

import { expect, it } from 'vitest';
import { thisBuild } from '../../../src/model/feature-level.ts';
import { VirtualHistoryFiles } from '../../../src/simulator/world/disk/history-files.ts';
import { virtualSoftware } from '../../../src/simulator/world/software.ts';
import { examplesOf } from '../../support/manual-examples.ts';
import { equipMachines } from '../../support/qualification.ts';
import { install } from '../../support/upgrades.ts';
import { offer } from '../../virtual/cluster/vm/support.ts';
import { withoutRehearsalWorkers } from '../cli/rehearsal-thread.ts';
import { served } from '../cli/served-cluster.ts';
import { manual, manualCluster, runnerOf } from './manual.ts';

type Page = Pick<Awaited<ReturnType<typeof manual>>, 'prepare' | 'cluster'>;

async function runVm({ prepare, cluster }: Page, name: string, on: string, more = '') {
  await prepare(`vm create ${name} --memory 8G --disk size=1G ${more}`);
  await prepare(`vm start ${name} --on ${on}`);
  await cluster.run(3000);
}

/** Its hosts report KVM, which `host list` shows. */
function kvmCluster() {
  const cluster = manualCluster();
  for (const { name } of cluster.machines) offer(cluster, name, { accelerator: 'kvm' });
  return cluster;
}

async function pageOn(cluster: Page['cluster'], page: string) {
  const api = await served(cluster);
  return { ...api, ...examplesOf(page, runnerOf(api)) };
}

it('getting-started.md', async () => {
  const { next, rest, crash, cluster } = await pageOn(kvmCluster(), 'getting-started.md');
  await next('host list');
  await next('vm create');
  await next('vm start');
  await cluster.run(3000);
  await crash('h2');
  await next('vm list');
  await cluster.machine('h2').boot();
  await cluster.run(15_000);
  await rest();
});

it('operating/rehearsal.md', async () => {
  withoutRehearsalWorkers();
  const sites = ['west', 'east', 'east', 'third'];
  const page = await manual('operating/rehearsal.md', { hosts: 4, sites, witnesses: ['h4'] });
  await runVm(page, 'db', 'h2', '--storage-hosts h2,h3,h1');
  await runVm(page, 'web', 'h2', '--storage-hosts h1,h2,h4');
  await page.rest();
});

it('operating/maintenance.md', async () => {
  const page = await manual('operating/maintenance.md');
  const { next, prepare, crash } = page;
  await runVm(page, 'web', 'h1', '--storage-hosts h1,h2,h3');
  await runVm(page, 'db', 'h2', '--storage-hosts h1,h2,h3');
  await next('host maintenance on');
  await prepare('host maintenance off h1');
  await crash('h3');
  await next('host ok-to-stop', { status: 1 });
});

it('operating/upgrade.md', async () => {
  const cluster = manualCluster({ isLastRelease: true });
  for (const { virtual } of cluster.machines)
    virtual.software = virtualSoftware(virtual, cluster.world.time);
  await cluster.start();
  await cluster.run(3000);
  await install(cluster, 'h1', thisBuild);
  const page = await pageOn(cluster, 'operating/upgrade.md');
  await runVm(page, 'web', 'h1');
  await runVm(page, 'db', 'h1');
  await page.next('cluster update');
  await page.next('cluster upgrade status');
  for (const host of ['h2', 'h3']) await install(cluster, host, thisBuild);
  await page.prepare('cluster upgrade finish');
  await page.rest();
});

it('operating/ha.md', async () => {
  await (await manual('operating/ha.md')).rest();
});

it('operating/history.md', async () => {
  const cluster = manualCluster();
  for (const { virtual } of cluster.machines) virtual.history = new VirtualHistoryFiles();
  const page = await pageOn(cluster, 'operating/history.md');
  await runVm(page, 'web', 'h2');
  await page.crash('h2');
  await page.next('events');
  await cluster.machine('h2').boot();
  await cluster.run(10_000);
  await page.rest();
});

it('operating/drills.md', async () => {
  const page = await manual('operating/drills.md', {
    varying: /(?<=Drill h1\.)\w+|[-+](?=\d+ ms)/g,
  });
  await runVm(page, 'web', 'h2');
  await runVm(page, 'db', 'h2');
  await page.next('drill host');
});

it('operating/qualification.md', async () => {
  const cluster = manualCluster();
  equipMachines(cluster)[2].missingVlans.add(20);
  const { next, manager } = await pageOn(cluster, 'operating/qualification.md');
  // The probes get 40 s, which pass while the command looks at its task.
  const get = manager.tasks.get.bind(manager.tasks);
  manager.tasks.get = (id) => cluster.run(10_000).then(() => get(id));
  await next('cluster qualify', { status: 1 });
});

it('operating/faulty-links.md', async () => {
  const { next, prepare, cluster } = await pageOn(kvmCluster(), 'operating/faulty-links.md');
  await next('ha second-path on');
  cluster.world.isolate('storage', 'h2');
  await cluster.run(10_000);
  expect(await prepare('host list')).toMatch(/^h2 .* its storage link does not work/m);
});

it('operating/crashes.md', async () => {
  const { prepare, next, cluster } = await manual('operating/crashes.md', { keepers: true });
  await prepare('vm create web --memory 2G --disk size=1G');
  await prepare('vm start web --on h2');
  await cluster.run(2000);
  cluster.machine('h2').killDaemon();
  await cluster.run(10_000);
  await next('vm why');
  await cluster.machine('h2').boot();
  await cluster.run(5000);
  await next('ha grace');
  const crashed = await served(manualCluster());
  const last = { cause: 'out-of-memory', message: 'its heap was full', pid: 812 } as const;
  crashed.cluster.machine('h2').virtual.config.faults = () => ({ crashes: { count: 1, last } });
  await crashed.cluster.run(2000);
  await next('host why', { on: runnerOf(crashed) });
});

it('operating/clocks.md', async () => {
  const { rest, cluster } = await manual('operating/clocks.md');
  cluster.machine('h2').virtual.setClock(-600_000);
  await cluster.run(5000);
  await rest();
});
