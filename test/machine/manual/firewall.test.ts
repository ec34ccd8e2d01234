import { expect, it } from 'vitest';
import { manual } from './manual.ts';

it('operating/firewall.md', async () => {
  const { prepare, rest, cluster } = await manual('operating/firewall.md');
  await prepare('vm create web --memory 2G --disk size=1G --nic bridge=br0');
  await prepare('vm start web');
  await rest();
  expect(await prepare('firewall remove-rule http 1')).toContain('It is in force on 1 VM.');
  expect(await prepare('firewall list')).toMatch(/http +- +2 +web/);
  expect(
    await prepare('firewall add-rule http in allow from 198.51.100.7/24', { status: 2 }),
  ).toContain('a range without host bits');

  await prepare("firewall create mail --rule 'in allow tcp 25,587'");
  await prepare('vm create mx --memory 2G --disk size=1G --nic bridge=br0,firewall=mail');
  // As after a restore in another cluster.
  const { host, manager } = cluster.machine('h1');
  await cluster.wait(host!.settings.set('firewallGroup', null, manager.firewall.find('mail').id));
  expect(await prepare('firewall orphans')).toMatch(/mx +mail +in allow tcp 25,587/);
  expect(await prepare('firewall adopt mail')).toContain('mail now applies to mx');
});

it('operating/private-networks.md', async () => {
  const { prepare, rest } = await manual('operating/private-networks.md');
  await prepare('vm create web --memory 2G --disk size=1G --nic bridge=br0');
  await rest();
  await prepare('vm set web --add-nic private=backend');
  expect(await prepare('private-network show backend')).toMatch(/web \(nic1\).*h3 +ready/s);
});
