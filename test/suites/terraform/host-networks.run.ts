// The hosts' networks with the real program, on a simulated cluster.

import { expect, it } from 'vitest';
import { served } from '../../machine/cli/served-cluster.ts';
import { networkedCluster } from '../../support/host-networks.ts';
import { assertOwnNetwork, provider, Workspace } from './workspace.ts';

assertOwnNetwork();

it('applies a network file, reports a rollback, imports, and destroys nothing', async () => {
  const { cluster, fileWith, bridges } = networkedCluster();
  const host = await served(cluster);
  const { hostNetworks } = host.manager;
  const status = hostNetworks.status.bind(hostNetworks);
  hostNetworks.status = () => cluster.run(15_000).then(status);
  const work = new Workspace(host, 'work');
  work.write('provider.tf', provider(`socket = "${host.socketPath}"`));
  await work.init();
  const main = (file: string) => `
    resource "holdfast_host_networks" "all" { file = ${file} }
    data "holdfast_host_interfaces" "all" {}
    output "switch" { value = data.holdfast_host_interfaces.all.hosts[0].interfaces[0].neighbour.name }`;
  work.write('main.tf', main('yamlencode(yamldecode(file("network.yaml")))'));
  work.write('network.yaml', fileWith('20'));
  expect(await work.succeeds('apply')).toMatch(/br0: add VLAN 20.*switch = "switch1"/);
  expect(bridges()).toEqual(['eno1 20', 'eno1 20', 'eno1 20']);
  await work.expectEmptyPlan();

  work.write('main.tf', main('file("network.yaml")'));
  work.write('network.yaml', fileWith('20', 'eno9'));
  expect(await work.fails('plan')).toMatch(/line 4: .* has no port eno9/);
  work.write('network.yaml', fileWith('20', 'eno3'));
  expect(await work.fails('apply')).toContain('has rolled back: it no longer heard');

  expect(await work.succeeds('destroy')).toContain("The hosts' networks stay as they are");
  expect(bridges()).toEqual(['eno1 20', 'eno1 20', 'eno1 20']);
  work.write('network.yaml', (await host.run('network export')).out);
  await work.succeeds('import', 'holdfast_host_networks.all', 'cluster');
  expect(await work.succeeds('apply')).toContain('0 added, 0 changed, 0 destroyed');
});
