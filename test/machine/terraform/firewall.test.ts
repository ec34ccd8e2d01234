// Firewall groups, and the filters and firewalls of cards, through the provider on a simulated cluster.

import { describe, expect, it } from 'vitest';
import { registerRemote } from '../../../src/api/client/remote/transport.ts';
import { firewallGroupResource } from '../../../src/terraform/resources/firewall-group.ts';
import { projectResource } from '../../../src/terraform/resources/project.ts';
import { vmResource } from '../../../src/terraform/resources/vm/vm.ts';
import { unknownValue, type Values } from '../../../src/terraform/schema/values.ts';
import { password, remoteHost } from '../cli/access/remote-host.ts';
import { twoProjects } from '../cli/projects/two-projects.ts';
import { type Served, served } from '../cli/served-cluster.ts';
import { type Configuration, SimulatedTofu } from '../declarative/simulated-tofu.ts';

const ssh = { direction: 'in', action: 'allow', protocol: 'tcp', ports: ['22'] };
const base = { name: 'web', memoryBytes: 2 ** 26, disks: { boot: { sizeBytes: 2 ** 20 } } };
const address = 'holdfast_firewall_group.it';

const group = (name: string, ...rules: Values[]): Configuration => ({ [address]: { name, rules } });
const web = (card: Values, more: Values = {}): Configuration => ({
  'holdfast_vm.web': { ...base, power: 'off', nics: [{ bridge: 'br0', ...card }], ...more },
});

function workspace(host: Served, endpoint = host.socketPath) {
  host.cluster.allowViolation('removed-by-user');
  const tofu = new SimulatedTofu(endpoint);
  async function expectNoChange(configuration: Configuration): Promise<void> {
    const { errors, changes } = await tofu.plan(configuration);
    expect({ errors, changes }).toEqual({ errors: '', changes: {} });
  }
  return {
    tofu,
    expectNoChange,
    card: (vm = 'web') => host.manager.vm(vm).spec.nics?.[0] as unknown as Values,
    refusal: async (configuration: Configuration) => (await tofu.plan(configuration)).errors,
    /** Resolves with the warnings of the plan. */
    async apply(configuration: Configuration): Promise<string> {
      const plan = await tofu.plan(configuration);
      expect(plan.errors).toBe('');
      expect((await plan.apply()).errors).toBe('');
      await expectNoChange(configuration);
      return plan.warnings;
    },
    async cli(line: string): Promise<void> {
      const { status, err } = await host.run(line);
      expect(status, err).toBe(0);
    },
  };
}

describe('a configuration is refused at the attribute', () => {
  it.each([
    [{ ports: ['22', '9-1'] }, 'rules.1.ports.1', '`rule[1].ports[1]`: expected a port'],
    [{ ports: [] }, 'rules.1.ports', 'a list of 1 to 64'],
    [{ protocol: '112' }, 'rules.1.ports', 'only a rule for tcp or udp'],
    [{ protocol: '6' }, 'rules.1.protocol', 'write tcp instead of 6'],
    [{ addresses: ['192.0.2.5/24'] }, 'rules.1.addresses.0', 'without host bits'],
    [{ comment: 'a\nb' }, 'rules.1.comment', 'control characters'],
  ])('of a rule with %j', (wrong, path, text) => {
    const rules = [
      { ...ssh, addresses: [unknownValue] },
      { ...ssh, ...wrong },
    ];
    expect(firewallGroupResource.problems({ name: 'a', rules })).toMatchObject([
      { path: path.split('.'), text: expect.stringContaining(text) },
    ]);
  });

  it('of a card or a project', () => {
    const addresses = [unknownValue, '192.0.2.5/24'];
    const nics = [{ bridge: 'br0', addresses, floating: ['00:00:5e:00:01:07', '224.0.0.18'] }];
    expect(vmResource.problems({ ...base, nics }).map(({ text }) => text)).toEqual([
      '`nic[0].addresses[1]`: 192.0.2.5/24 could mean one address or its whole subnet',
      '`nic[0].floating[1]`: 224.0.0.18 is not a unicast address',
    ]);
    expect(projectResource.problems({ name: 'a', addresses })).toMatchObject([
      { path: ['addresses', '1'] },
    ]);
  });
});

it("keeps a group's rules in the user's spelling and order, and undoes a change by hand", async () => {
  const host = await served();
  const { tofu, apply, refusal, expectNoChange } = workspace(host);
  const { firewall } = host.manager;
  const odd = { ...ssh, ports: ['80-80', '80'], addresses: ['2001:DB8:0::/48', '192.0.2.1/32'] };
  const vrrp = { direction: 'out', action: 'drop', protocol: '112' };
  await apply(group('edge', odd, vrrp));
  await apply(group('edge', vrrp, odd));
  const { id, rules } = firewall.show('edge');
  const stored = { ...ssh, ports: ['80'], addresses: ['2001:db8::/48', '192.0.2.1'] };
  expect(rules).toEqual([{ ...vrrp, protocol: 112 }, stored]);

  const saved = await tofu.plan(group('edge', vrrp));
  await firewall.change(id, { name: 'other', removeRule: 1 });
  expect((await saved.apply()).errors).toContain('has changed since the plan');
  await apply(group('edge', vrrp, odd));
  expect(firewall.show('edge')).toMatchObject({ id, rules });

  await firewall.create({ name: 'taken' });
  expect(await refusal(group('taken'))).toContain('taken exists already');
  await tofu.forget(address);
  expect(await refusal(group('edge'))).toContain('import it with the id edge');
  await tofu.import(address, 'edge');
  await expectNoChange(group('edge', vrrp, stored));
  await apply(group('edge'));
  expect(firewall.show('edge')).toMatchObject({ id, rules: [] });
});

it('changes and renames a group together with a running VM that has it', async () => {
  const host = await served();
  const { tofu, apply, refusal, card } = workspace(host);
  const using = (groups: string[], more: Values = {}) =>
    web({ filter: 'mac', firewall: { groups } }, { power: 'running', ...more });
  expect(await refusal(using(['none']))).toContain('no firewall group none');
  await apply({ ...group('edge', ssh), ...using(['edge']) });
  const [{ mac }, { epoch }] = [card(), host.manager.vm('web')];
  await apply({ ...group('edge', ssh, ssh), ...using(['edge'], { description: 'a' }) });
  const second = { 'holdfast_firewall_group.second': { name: 'second' } };
  await apply({ ...group('www', ssh), ...second, ...using(['second', 'www']) });
  expect(card()).toMatchObject({ mac, firewall: { groups: ['second', 'www'], in: 'drop' } });
  expect(host.manager.vm('web')).toMatchObject({ epoch, pending: [] });

  const byId = using([host.manager.firewall.show('www').id]);
  await apply({ ...group('www', ssh), ...second, ...byId });
  await apply({ ...group('edge', ssh), ...byId });
  const kept = { ...group('edge', ssh), ...byId };
  expect((await tofu.plan(kept, { replace: address })).errors).toContain('attached to VM web');
  expect((await (await tofu.plan(using([]))).apply()).errors).toContain('with -target');
  expect((await (await tofu.plan(kept, { destroy: true })).apply()).errors).toBe('');
  expect(host.manager.firewall.list()).toEqual([]);
});

it('leaves alone what a block does not have, and warns before it takes that over or removes it', async () => {
  const { tofu, apply, cli, card, expectNoChange } = workspace(await served());
  await apply(web({}));
  const saved = await tofu.plan(web({ mtu: 1400 }));
  await cli('vm set web --set-nic filter=ip,ip=192.0.2.5,allow=router,in=allow');
  const { mac, ...byHand } = card();
  await expectNoChange(web({}));
  expect((await saved.apply()).errors).toBe('');
  expect(card()).toEqual({ ...byHand, mac, mtu: 1400 });

  expect(await apply(web({ addresses: ['192.0.2.6/32'], firewall: {} }))).toMatch(
    /replaces settings of nic0.*addresses = \["192.0.2.5"\] firewall = .*"in":"allow"/,
  );
  expect(card()).toMatchObject({ addresses: ['192.0.2.6'], allow: ['router'], filter: 'ip' });
  const firewall = { groups: [], in: 'drop', out: 'allow' };
  const onlyMac = { filter: 'mac', addresses: undefined, allow: undefined, firewall };
  await apply(web({ filter: 'mac', allow: [], firewall: {} }));
  expect(card()).toEqual({ ...byHand, mac, ...onlyMac });
  await cli('vm set web --set-nic filter=none,firewall=none');
  await apply(web({ filter: 'mac', allow: [], firewall: {} }));
  expect(card()).toEqual({ ...byHand, mac, ...onlyMac });

  await tofu.import('holdfast_vm.web', 'web');
  await expectNoChange(web({ filter: 'mac', firewall: {} }));
  expect(await apply(web({}))).toContain('removes `filter`, `firewall` from nic0 of VM web');
  expect(Object.keys(card()).sort()).toEqual(['bridge', 'mac', 'model', 'name']);
});

it("gives a clone its source's filter and firewall, and addresses of its own", async () => {
  const host = await served();
  const { apply, cli, card } = workspace(host);
  await host.manager.firewall.create({ name: 'edge' });
  await cli(
    'vm create base --memory 64MiB --disk 1MiB --nic bridge=br0,filter=ip,ip=none,firewall=edge --template',
  );
  const clone = { from: 'base' };
  const cloudInit = { ip: { nic0: { address: '192.0.2.7/24' } } };
  await apply({
    ...web({ addresses: ['192.0.2.5'], mtu: 1400 }, { clone }),
    'holdfast_vm.db': web({}, { name: 'db', clone, cloudInit })['holdfast_vm.web']!,
  });
  const inherited = { filter: 'ip', firewall: { groups: ['edge'] } };
  expect(card()).toMatchObject({ ...inherited, addresses: ['192.0.2.5'] });
  expect(card('db')).toMatchObject({ ...inherited, addresses: ['192.0.2.7'] });
});

it('gives the clone of a Windows template its address for the answer file, and a trunk', async () => {
  const host = await served();
  const { apply, cli, card, expectNoChange } = workspace(host);
  const unattend = '<unattend>{{name}} {{address}}</unattend>';
  const file = host.file('unattend.xml', unattend);
  await cli(
    `vm create base --memory 64MiB --disk 1MiB --nic bridge=br0 --template --unattend ${file}`,
  );
  const ip = { nic0: { address: '192.0.2.7/24' } };
  const wanted = (vlans: string[], cloudInit: object) =>
    web({ vlans }, { clone: { from: 'base' }, timeZone: 'Asia/Tokyo', cloudInit });
  await apply(wanted(['20-29', '10'], { ip }));
  await expectNoChange(wanted(['20-29', '10'], { ip }));
  const spec = () => host.manager.vm('web').spec;
  expect(spec()).toMatchObject({ timeZone: 'Asia/Tokyo', cloudInit: { ip, unattend } });
  await apply(wanted(['30'], { ip, unattend: '<unattend></unattend>\n' }));
  expect([card(), spec().cloudInit]).toMatchObject([
    { vlans: ['30'] },
    { unattend: '<unattend></unattend>\n' },
  ]);
});

it("plans a VM with the filter that its project will require, and keeps a project's that is set by hand", async () => {
  const { host } = await remoteHost({ isOff: true });
  const { apply, refusal, card } = workspace(host);
  const shop = (more: Values) => ({
    'holdfast_project.shop': { name: 'shop', networks: ['br0'], ...more },
  });
  const demands = { filter: 'ip', addresses: ['192.0.2.0/28', '2001:DB8::/64'] };
  const own = (addresses?: string[]) => web({ addresses }, { project: 'shop' });
  expect(await refusal({ ...shop(demands), ...own() })).toContain('without an address');
  expect(await refusal({ ...shop(demands), ...own(['192.0.2.99']) })).toContain('192.0.2.99');
  const cloudInit = { ip: { nic0: { address: unknownValue } } };
  expect(await refusal({ ...shop(demands), ...web({}, { project: 'shop', cloudInit }) })).toBe('');
  await apply({ ...shop(demands), ...own(['192.0.2.5']) });
  expect(card()).toMatchObject({ filter: 'ip', addresses: ['192.0.2.5'] });
  const wider = { ...demands, addresses: ['192.0.2.0/24'] };
  await apply({ ...shop(wider), ...own(['192.0.2.99']) });
  expect(await apply({ ...shop({}), ...own(['192.0.2.99']) })).toContain('removes `filter`');
  expect(host.manager.projects.show('shop')).toMatchObject({ filter: null, addresses: [] });

  await host.manager.projects.change('shop', { filter: 'ip', addresses: wider.addresses });
  await apply({ ...shop({ images: ['*'] }), ...own(['192.0.2.99']) });
  expect(host.manager.projects.show('shop')).toMatchObject(wider);
});

it("lets a member change a card that has the project's filter and an admin's exemption", async () => {
  const world = await twoProjects();
  const { token } = await world.access.logins.login('ann', password, 'set-up');
  registerRemote(world.url, { ca: world.ca, token });
  const { tofu, apply, refusal, cli, card, expectNoChange } = workspace(world, world.url);
  await world.manager.projects.change('shop', { filter: 'ip', addresses: ['192.0.2.0/28'] });
  const own = (more: Values = {}, ip = '192.0.2.5') => ({
    ...group('edge', ssh),
    ...web({ vlan: 20, ...more }, { cloudInit: { ip: { nic0: { address: `${ip}/24` } } } }),
  });
  await apply(own());
  expect(world.manager.firewall.show('edge').project).toBe('shop');
  await cli('vm set web --set-nic allow=dhcp-server');
  await expectNoChange(own());
  await apply(own({ filter: 'ip', firewall: { groups: ['edge'] } }));
  await apply(own());
  expect(card()).toMatchObject({ filter: 'ip', addresses: ['192.0.2.5'], allow: ['dhcp-server'] });
  await apply(own({ mtu: 1400 }, '192.0.2.6'));
  expect(card()).toMatchObject({ addresses: ['192.0.2.6'] });
  expect(await apply(own({ mtu: 1400 }, '192.0.2.7'))).toContain('follows its cloud-init address');
  expect(card()).toMatchObject({ addresses: ['192.0.2.7'] });
  expect(await refusal(own({}, '192.0.2.99'))).toContain('the address 192.0.2.99');
  for (const privileged of [{ allow: ['router'] }, { vlan: 21 }]) {
    const plan = await tofu.plan(own(privileged));
    expect((await plan.apply()).errors).toContain('needs the role admin');
  }
  await apply(own({ vlan: 21, allow: [] }));
});
