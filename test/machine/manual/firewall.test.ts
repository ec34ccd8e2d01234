import { it } from 'vitest';
import { manual } from './manual.ts';

it('operating/firewall.md', async () => {
  const { prepare, next, rest, cluster } = await manual('operating/firewall.md');
  await prepare('vm create web --memory 2G --disk size=1G --nic bridge=br0');
  await prepare('vm start web');
  for (const verb of ['create', 'attach', 'create', 'attach', 'list'])
    await next(`firewall ${verb}`);
  await next('firewall add-rule', { status: 2 });
  for (const verb of ['add-rule', 'show', 'remove-rule']) await next(`firewall ${verb}`);

  await prepare("firewall create mail --rule 'in allow tcp 25,587'");
  await prepare('vm create mx --memory 2G --disk size=1G --nic bridge=br0,firewall=mail');
  // As after a restore in another cluster.
  const { host, manager } = cluster.machine('h1');
  await cluster.wait(host!.settings.set('firewallGroup', null, manager.firewall.find('mail').id));
  await rest();
});

it('operating/private-networks.md', async () => {
  const { prepare, rest } = await manual('operating/private-networks.md');
  await prepare('vm create web --memory 2G --disk size=1G --nic bridge=br0');
  await rest();
});
