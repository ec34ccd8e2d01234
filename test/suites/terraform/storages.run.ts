// The manual's example of a Ceph storage with the real program, on simulated hosts.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { cephDefinition } from '../../../src/simulator/world/ceph/ceph.ts';
import { served } from '../../machine/cli/served-cluster.ts';
import { Cluster } from '../../support/cluster.ts';
import { assertOwnNetwork, inCheckout, provider, Workspace } from './workspace.ts';

assertOwnNetwork();

const manual = readFileSync(inCheckout('docs/reference/terraform-examples.md'), 'utf8');
const [, example = ''] = /```hcl\n(resource "holdfast_storage".*?)```/s.exec(manual) ?? [];
const { conf, key } = cephDefinition;
const vm = `resource "holdfast_vm" "web" {
  name = "web"
  memory_bytes = 64 * 1024 * 1024
  disk {
    label = "boot"
    size_bytes = 1024 * 1024
    storage = holdfast_storage.fast.name
  }
}\n`;

it('adds a storage with a VM, changes its user, and replaces it only without disks', async () => {
  const host = await served(new Cluster({ hosts: 3, ceph: true }));
  host.cluster.allowViolation('removed-by-user');
  host.cluster.world.ceph.users.add('second');
  host.cluster.world.ceph.namespaces.add('blue');
  const work = new Workspace(host, 'work');
  work.write('provider.tf', provider(`socket = "${host.socketPath}"`));
  work.write('key.tf', `variable "ceph_key" { default = "${key}" }\n`);
  work.write('ceph.conf', `# minimal ceph.conf\n${conf}`);
  await work.init();
  async function apply(text: string): Promise<void> {
    work.write('main.tf', text);
    expect(await work.succeeds('apply')).not.toContain(key);
    await work.expectEmptyPlan();
  }
  const shown = () => host.manager.storages.show('fast');
  await apply(example + vm);
  const second = example.replace('"holdfast"', '"client.second"\nis_default = true');
  await apply(second + vm);
  expect(await shown()).toMatchObject({ user: 'second', isDefault: true, vms: ['web'] });

  const blue = second.replace('"vms"', '"vms"\nnamespace = "blue"');
  work.write('main.tf', blue + vm);
  expect(await work.fails('plan')).toContain('has disks of VM web');
  await apply(second);
  work.write('main.tf', blue);
  expect(await work.fails('apply')).toContain('recycle bin');
  await apply(second.replace('"vms"', '"vms"\npurge_on_destroy = true'));
  await apply(blue);
  expect(await shown()).toMatchObject({ namespace: 'blue', isDefault: true });

  await work.succeeds('state rm', 'holdfast_storage.fast');
  await work.succeeds('import', 'holdfast_storage.fast', 'fast');
  expect(await work.succeeds('plan')).not.toContain('must be replaced');
  await apply(blue);

  await work.succeeds('destroy');
  expect(await host.manager.storages.list()).toMatchObject([{ name: 'builtin', isDefault: true }]);
});
