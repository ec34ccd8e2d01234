// The commands for standby VMs, and what other commands make of one.

import { expect, it } from 'vitest';
import { FollowedCluster } from '../../virtual/cluster/standby/followed-cluster.ts';
import { served } from './served-cluster.ts';

it('adds, shows, guards, changes and removes a standby VM', async () => {
  const site = new FollowedCluster();
  const { run, json } = await served(site.cluster);
  await site.cluster.wait(site.nameRepository());
  const first = site.backUp({ disk0: [1, 1, 1] });
  expect((await run('standby add db --from offsite --rpo 5m')).out).toBe(
    `Added standby VM db at backup ${first}.\n`,
  );
  expect((await run('standby list')).out).toMatch(/^db +ok +.+ 5m +1 +first +offsite$/m);

  const refusals = {
    'standby add db --from offsite': 'follows it already',
    'standby add web --from offsite': 'no usable backup of VM web',
    'standby add db --from /backups': 'Expected the name of a repository',
    'standby add --from offsite': 'Give either a VM or --tag',
    'standby set db --vlan 10': 'Expected FROM=TO',
    'standby set db --policy gold': 'gold',
    'vm start db': 'cannot be started',
    'vm set db --cpus 2': 'cannot be changed',
    'vm remove db': 'holdfast standby remove db',
    'vm clone db copy': 'without --snapshot',
    'snapshot remove db': 'cannot be changed',
    'backup repository remove offsite': 'is followed by standby VMs',
  };
  for (const [line, text] of Object.entries(refusals))
    expect.soft((await run(line)).err, line).toContain(text);

  expect((await run('standby set db --keep 1 --vlan 10=none --vlan 20=120')).err).toBe('');
  const second = site.backUp({ disk0: [2, 2, 2] });
  expect(await json('standby update db')).toMatchObject({ points: [{ backup: second }] });
  expect((await run('standby show db')).out).toMatch(/^VLANs +10=none, 20=120$/m);
  await run('standby remove db');
  expect(await json('vm list')).toEqual([]);
});
