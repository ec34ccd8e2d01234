// The filters of cards as users set them, and as a project requires them, through all that happens to a VM.

import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { createClient } from '../../../../src/api/client/client.ts';
import { securityOf } from '../../../../src/model/network/card-security.ts';
import { savedMemoryOf } from '../../../../src/model/snapshots/saved-memory.ts';
import { isBridged } from '../../../../src/model/vm/nic.ts';
import { webVm } from '../served-cluster.ts';
import { twoProjects } from './two-projects.ts';

const repository = 'nas';
const network = { bridge: 'br0', vlan: 20 };

async function world() {
  const all = await twoProjects();
  const api = createClient([all.socketPath]);
  const addGroup = (name: string) => api.call('POST /v1/firewall-groups', { body: { name } });
  function rules(name: string) {
    const { nics = [] } = all.manager.vm(name).spec;
    return Object.fromEntries(nics.filter(isBridged).map((nic) => [nic.name, securityOf(nic)]));
  }
  /** Returns what the command has warned of. */
  async function ok(line: string): Promise<string> {
    const { status, err } = await all.run(line);
    expect(status, `${line}: ${err}`).toBe(0);
    return err;
  }
  const create = (name: string, card: string) =>
    `vm create ${name} --memory 96M --disk 4M --nic bridge=br0,vlan=20,${card}`;
  const refusal = async (line: string) => (await all.run(line)).err;
  return { ...all, api, addGroup, ok, create, refusal, rules };
}

it('stores one spelling of each address, and gives it one owner on a network', async () => {
  const { ok, create, refusal, rules, manager, cluster } = await world();
  await ok(
    create(
      'web',
      'filter=ip,ip=2001:DB8:0::5,ip=10.9.0.5/32,floating=00-00-5E-00-01-07,floating=10.9.0.1',
    ),
  );
  expect(rules('web')['nic0']).toEqual({
    filter: 'ip',
    addresses: ['2001:db8::5', '10.9.0.5'],
    floating: ['00:00:5e:00:01:07', '10.9.0.1'],
  });
  for (const [card, message] of [
    ['filter=ip', 'a card without an address'],
    ['filter=ip,ip=10.9.0.6/24', 'one address or its whole subnet'],
    ['filter=ip,ip=10.9.0.256', 'expected an IP address'],
    ['filter=ip,ip=224.0.0.18', 'not a unicast address'],
    ['filter=mac,ip=10.9.0.6', 'only a card with `filter=ip`'],
    ['allow=router', 'it has none'],
    ['firewall=nothing', 'no firewall group nothing'],
    ['filter=ip,ip=10.9.0.4/30', 'in use by VM web'],
    ['filter=ip,ip=2001:db8::0:5', 'in use by VM web'],
    ['filter=ip,ip=10.9.0.1', 'in use by VM web'],
  ] as const)
    expect.soft(await refusal(create('db', card))).toContain(message);
  await ok(create('db', 'filter=ip,floating=10.9.0.1'));
  await ok('vm set db --add-nic bridge=br0,vlan=21,filter=ip,ip=10.9.0.5');
  await ok('vm set web --set-nic ip=10.9.0.4/30');

  const claim = (name: string, address: string) =>
    cluster.machine(`host-${name}`).manager.createVm({
      ...webVm,
      name: `r${name}`,
      nics: [{ ...network, filter: 'ip', addresses: [address] }],
    });
  const race = await cluster.wait(
    Promise.allSettled([claim('2', '10.8.0.0/24'), claim('3', '10.8.0.7')]),
  );
  expect(race.filter(({ status }) => status === 'fulfilled')).toHaveLength(1);

  cluster.world.isolate('both', 'host-3');
  await cluster.run(20_000);
  const alone = { failuresToTolerate: 0, stripes: 1 };
  await cluster.wait(
    cluster.machine('host-3').manager.createVm({
      ...webVm,
      name: 'apart',
      policy: alone,
      disks: [{ ...webVm.disks[0], policy: alone }],
      allowDegraded: true,
      nics: [{ ...network, filter: 'ip', addresses: ['10.7.0.7'] }],
    }),
  );
  await ok('vm set web --set-nic ip=10.7.0.0/24');
  cluster.world.heal('both');
  await cluster.run(30_000);
  expect(manager.status().warnings.map(({ text }) => text)).toContain(
    'VMs apart and web have the same address 10.7.0.7 on br0:20',
  );
});

it('changes a filter at once, and neither a revert nor a resume takes it back', async () => {
  const { ok, create, refusal, rules, addGroup, run, manager, cluster } = await world();
  cluster.allowViolation('removed-by-user');
  await addGroup('web');
  await ok(`${create('web', 'filter=ip,allow=router')} --ip 10.9.0.5/24`);
  await ok('vm set web --add-nic bridge=br0,filter=ip,ip=10.6.0.5,allow=router');
  await ok('vm start web --on host-1');
  await ok('snapshot create web before');
  await ok('vm set web --set-nic ip=10.9.0.5,ip=10.9.0.6,allow=none,firewall=web');
  expect(manager.vm('web').pending).toEqual([]);
  expect((await run('vm show web')).out).toContain('ip=10.9.0.6,firewall=web,in=drop,out=allow');
  const { nic0 } = rules('web');

  await ok('vm suspend web');
  await ok('vm set web --set-nic nic1,allow=dhcp-server');
  await ok('vm set web --remove-nic nic1');
  expect(savedMemoryOf(manager.vm('web').spec)?.checkpoint.values.nics?.[1]).toMatchObject({
    allow: ['dhcp-server'],
  });
  await ok('vm resume web --on host-1');

  const machine = cluster.machine('host-1').virtual;
  machine.capabilities = { ...machine.capabilities, hasPacketFilter: false };
  await cluster.run(15_000);
  expect(await refusal('vm set web --set-nic filter=mac')).toContain('has no packet filter');
  await ok('vm stop web --force');
  await ok('snapshot revert web before --yes');
  expect(rules('web')).toEqual({ nic0, nic1: { filter: 'ip' } });
  expect(await ok('vm start web')).toContain('The filter of nic1 allows no IP address');
  expect(await ok('vm set web --ip 10.9.0.7/24')).toContain('blocks 10.9.0.7');

  expect(await ok('vm clone web copy --ip 10.9.0.8/24 --filter-ip nic1,10.6.0.8')).toContain(
    "does not allow the source's 10.9.0.5, 10.9.0.6",
  );
  expect(rules('copy')).toEqual({
    nic0: { ...nic0, addresses: ['10.9.0.8'] },
    nic1: { filter: 'ip', addresses: ['10.6.0.8'] },
  });
  expect(await ok('vm set copy --ip 10.9.0.5/24')).toContain('That address is in use');
  expect(await ok('vm set copy --nic filter=none,firewall=none')).toMatch(
    /no address filter.*no firewall/s,
  );
});

it('holds a member to the filter and the addresses of the project', async () => {
  const { ann, ok, create, refusal, rules, run, ended, manager, api, addGroup } = await world();
  await ok(`${create('old', 'model=virtio')} --project shop`);
  await ok(create('secret-db', 'filter=ip,ip=10.9.0.9'));
  await ok(create('secret-far', 'filter=ip,ip=10.9.0.17'));
  await addGroup('web');
  await ok('project set shop --filter ip --addresses 10.9.0.0/28');
  expect((await run('project show shop')).out).toContain(
    'VM old: nic0 lacks the required IP address filter',
  );
  expect(manager.status().warnings.map(({ code }) => code)).toContain('vm-breaks-project');
  await ok(create('free', 'filter=mac'));
  expect(await refusal('vm set free --project shop')).toContain('requires filter=ip');

  const cloudInit = { ip: { nic0: { address: '10.9.0.5/24' } } };
  const card = { ...network, firewall: { groups: ['web'] } };
  const web = { ...webVm, nics: [card], cloudInit };
  const mac = '52:54:00:00:00:01';
  expect((await ann('POST /v1/vms', { ...web, nics: [{ ...card, mac }] })).status).toBe(403);
  expect((await ann('POST /v1/vms', web)).body.spec.nics).toMatchObject([
    { filter: 'ip', addresses: ['10.9.0.5'], firewall: { groups: ['web'] } },
  ]);
  const far = { ...web, name: 'far', nics: [{ ...network, addresses: ['10.9.0.17'] }] };
  expect((await ann('POST /v1/vms', far)).text).toContain('may not use the address');
  expect((await ann('POST /v1/plans', { vms: [far] })).text).toContain('may not use the address');
  const advice = await ok('vm set web --ip 10.9.0.17/24');
  expect(advice).toContain("gives it. The VM's project may use 10.9.0.0/28");
  await ok('vm set web --ip 10.9.0.5/24');
  await ok('vm set web --set-nic allow=router');
  const router = { ...card, allow: ['router'] };
  const old = { ...webVm, name: 'old', nics: [network] };
  const plan = await ann('POST /v1/plans', { vms: [{ ...web, nics: [router] }, old] });
  expect(plan.body).toMatchObject([{ action: 'none' }, { action: 'none' }]);

  const own = (change: object) => ({ nicSecurity: { nic0: change } });
  const added = (more: object) => ({ addNics: [{ ...network, addresses: ['10.9.0.6'], ...more }] });
  for (const [body, message] of [
    [own({ filter: null }), 'requires filter=ip'],
    [own({ filter: 'mac' }), 'requires filter=ip'],
    [own({ addresses: ['10.9.0.16/28'] }), 'may not use the address 10.9.0.16/28'],
    [own({ addresses: ['10.9.0.9'] }), 'The details are hidden'],
    [own({ allow: ['router', 'dhcp-server'] }), 'allow=dhcp-server needs the role admin'],
    [own({ floating: ['10.9.0.1'] }), 'floating=10.9.0.1 needs the role admin'],
    [{ nics: { nic0: { ...router, vlan: 21 } } }, 'allow=router needs the role admin'],
    [{ nics: { nic0: { vlan: 21 } } }, 'was given for its present network'],
    [
      { nics: { nic0: { vlan: 21, allow: null } }, ...own({ allow: ['router'] }) },
      'allow=router needs the role admin',
    ],
    [
      { nics: { nic0: null }, ...added({ vlan: 21 }), ...own({ allow: ['router'] }) },
      'allow=router needs the role admin',
    ],
    [added({ allow: ['router'] }), 'allow=router needs the role admin'],
    [added({ mac }), 'choosing a MAC address needs the role admin'],
    [{ addNics: [network] }, 'project requires `filter=ip`'],
  ] as const)
    expect.soft((await ann('PATCH /v1/vms/web', body)).body.message).toContain(message);
  expect(
    (await ann('PATCH /v1/vms/web', { nics: { nic0: { ...router, mtu: 1400 } } })).status,
  ).toBe(200);

  const result = async (route: string, body: object) =>
    (await ended((await ann(route, body)).body)).result as { id: string; notes: string[] };
  await result('POST /v1/vms/old/clone', { name: 'twin' });
  expect(rules('twin')).toEqual({ nic0: { filter: 'ip' } });
  const { id } = await result('POST /v1/vms/web/backups', { repository });
  const { nic0 } = rules('web');
  await ann('DELETE /v1/vms/web');
  await result(`POST /v1/backups/${id}/restore`, { repository });
  expect(rules('web')).toEqual({ nic0: { ...nic0, allow: undefined } });
  await ann('DELETE /v1/vms/web');
  await api.call('DELETE /v1/firewall-groups/:group', { group: 'web' });
  await ok(`backup restore ${id} --from nas`);
  expect(rules('web')).toEqual({ nic0 });

  await ok('snapshot create old before');
  await ok('vm set old --remove-nic nic0');
  expect(await refusal('snapshot revert old before --yes')).toContain('requires filter=ip');
});

it("keeps the rules of a guest's card that has left the definition, or its network", async () => {
  const { ok, create, manager, cluster, ann } = await world();
  await ok(`${create('web', 'model=virtio')} --nic bridge=br0,filter=mac`);
  await ok('vm start web --on host-1');
  await ok('vm set web --set-nic nic0,filter=ip,ip=10.9.0.5');
  await ok('vm set web --nic bridge=br0,vlan=21,filter=mac,allow=dhcp-server');
  const guest = () => cluster.machine('host-1').virtual.guests.get(manager.vm('web').id);
  const inForce = async () => {
    await cluster.run(5000);
    return guest().devices.portRules.nic0;
  };
  const kept = { filter: 'ip', addresses: ['10.9.0.5'] };
  expect(await inForce()).toEqual(kept);
  await ok('vm suspend web');
  await ok('vm resume web --on host-1');
  expect(await inForce()).toEqual(kept);
  await ok('vm stop web --force');
  await ok('vm start web --on host-1');
  expect(await inForce()).toEqual({ filter: 'mac', allow: ['dhcp-server'] });

  // The project requires no filter.
  const card = { ...network, filter: 'ip', floating: ['10.9.0.77'] };
  const reply = await ann('POST /v1/vms', { ...webVm, name: 'squatter', nics: [card] });
  expect(reply.body.message).toContain('floating=10.9.0.77 needs the role admin');
});

it('imports a VM with the addresses of its filter, and shows them in its backup', async () => {
  const { run, file, ann, manager, ended } = await twoProjects();
  await run('project set shop --filter ip --addresses 192.0.2.0/24');
  const disk = file('disk.raw', Buffer.alloc(2 ** 20));
  const conf = file(
    '100.conf',
    `name: web\nmemory: 128\nvirtio0: ${disk}\nnet0: virtio=52:54:00:00:00:01,bridge=br0,tag=20\n`,
  );
  const dryRun = (ip: string) =>
    run(`vm import ${conf} --project shop --dry-run --filter-ip ${ip}`);
  expect((await dryRun('nic1,192.0.2.5')).err).toContain('no card nic1');
  const { nics } = parse((await dryRun('192.0.2.5')).out);
  await manager.createVm({ ...webVm, project: 'shop', nics });
  await ended(await manager.createBackup('web', { repository: 'nas' }, null));
  const [backup] = (await manager.repository.list({ repository: 'nas' })).backups;
  expect((await ann(`GET /v1/backups/${backup!.id}/cards?repository=nas`)).body).toEqual({
    project: 'shop',
    cards: [{ name: 'nic0', filter: 'ip', addresses: ['192.0.2.5'] }],
  });
});
