// Private networks, and the cards on them, through the provider on a simulated cluster.

import { expect, it } from 'vitest';
import { served } from '../cli/served-cluster.ts';
import { type Configuration, SimulatedTofu } from '../declarative/simulated-tofu.ts';

it('creates a network for cards, and replaces or removes it only without them', async () => {
  const { cluster, socketPath, manager } = await served();
  cluster.allowViolation('removed-by-user');
  const tofu = new SimulatedTofu(socketPath);
  async function apply(configuration: Configuration): Promise<void> {
    const plan = await tofu.plan(configuration);
    expect(plan.errors).toBe('');
    expect((await plan.apply()).errors).toBe('');
    const { errors, changes } = await tofu.plan(configuration);
    expect({ errors, changes }).toEqual({ errors: '', changes: {} });
  }
  const network = (name: string) => ({ 'holdfast_private_network.it': { name } });
  await apply(network('backend'));
  const { bridge } = await manager.privateNetworks.find('backend');
  const disks = { boot: { sizeBytes: 2 ** 20 } };
  const web = {
    'holdfast_vm.web': { name: 'web', memoryBytes: 2 ** 26, disks, nics: [{ bridge }] },
  };
  await apply({ ...network('backend'), ...web });
  expect((await tofu.plan({ ...network('other'), ...web })).errors).toContain('is used by VM web');
  await apply(network('backend'));
  await apply({});
  expect(await manager.privateNetworks.list()).toEqual([]);
});
