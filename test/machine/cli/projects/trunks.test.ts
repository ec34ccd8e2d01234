// Cards that are VLAN trunks: their syntax, what excludes them, and which of them the member of a project may have.

import { expect, it } from 'vitest';
import { stringify } from 'yaml';
import { networksOf } from '../../../../src/model/network/guest-networks.ts';
import { served } from '../served-cluster.ts';
import { twoProjects } from './two-projects.ts';

const create = (name: string, card: string) =>
  `vm create ${name} --memory 96M --disk 4M --nic ${card}`;

it('makes a trunk by command and by file, and changes it in part', async () => {
  const { run, file, manager } = await served();
  const card = () => manager.vm('router').spec.nics?.[0];
  await run(create('router', 'bridge=br0,vlans=10,20-29,mtu=1400'));
  expect(card()).toMatchObject({ vlans: ['10', '20-29'], mtu: 1400 });
  expect((await run('vm show router')).out).toContain('bridge=br0,vlans=10,20-29,mac=');
  const nics = [{ bridge: 'br0', vlans: [10, '20-29'], mtu: 1400 }];
  const text = stringify({ name: 'router', memory: '96MiB', disks: ['4MiB'], nics });
  expect((await run(['apply', '-f', file('vm.yaml', text)])).out).toContain('1 unchanged');
  await run('vm set router --nic nic0,vlan=5');
  expect(card()).toMatchObject({ vlan: 5, vlans: ['10', '20-29'] });
  await run('vm set router --nic nic0,vlans=none');
  expect(card()).not.toHaveProperty('vlans');
});

it('refuses a trunk that would not work, or would pass a filter', async () => {
  const { run } = await served();
  await run('private-network create inner');
  for (const [card, message] of [
    ['bridge=br0,vlans=1', 'add vlan=1'],
    ['bridge=br0,vlans=10,29-20', 'Expected VLANs from 2 to 4094'],
    ['bridge=br0,vlans=4095', 'Expected VLANs from 2 to 4094'],
    ['bridge=br0,vlan=10,20', '"20": expected one of'],
    ['user,vlans=10', 'expected one of'],
    ['private=inner,vlans=10', 'a private network has no VLANs'],
    ['bridge=br0,vlans=10,filter=mac', 'neither an address filter nor a firewall'],
    ['bridge=br0,vlans=10,in=drop', 'neither an address filter nor a firewall'],
  ] as const)
    expect.soft((await run(create('router', card))).err).toContain(message);
  await run(create('router', 'bridge=br0,vlans=10'));
  expect((await run('vm set router --set-nic filter=mac')).err).toContain('neither an address');
  await run(create('web', 'bridge=br0,filter=mac'));
  expect((await run('vm set web --nic nic0,vlans=10')).err).toContain('neither an address');
});

it("lets a member's trunk have only the VLANs of the project", async () => {
  const { run, ann } = await twoProjects();
  await run(`${create('router', 'bridge=br0,vlan=20')} --project shop`);
  const change = (nic0: object) => ann('PATCH /v1/vms/router', { nics: { nic0 } });
  expect((await change({ vlans: [21, '25-29'] })).status).toBe(200);
  for (const wider of [{ vlans: ['25-30'] }, { vlans: [21, 19] }, { vlan: 1 }, { bridge: 'br1' }])
    expect.soft((await change(wider)).text).toContain('Project shop may not use the network');
  expect((await change({ vlan: null })).status).toBe(200);
  expect((await change({ vlans: null })).text).toContain('may not use the network br0');
  await run('project set shop --filter mac');
  expect((await change({ vlans: [22] })).text).toContain('which a trunk cannot have');
});

it('watches the VLANs that a trunk names, and not those of a wide range', () => {
  const watched = (card: object) => networksOf([{ bridge: 'br0', ...card }]).map((it) => it.vlan);
  expect(watched({ vlans: ['10', '20-21', '100-199'] })).toEqual([10, 20, 21]);
  expect(watched({ vlan: 5, vlans: ['2-4094'] })).toEqual([5]);
  expect(watched({ vlans: ['2-4094'] })).toEqual([2]);
});
