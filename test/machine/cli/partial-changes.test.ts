// `vm set` keeps what it does not name, and removes a part by name. `apply` replaces, and marks what protection is lost.

import { expect, it } from 'vitest';
import { hostReach } from '../../../src/api/server/access/host-reach.ts';
import { withIso } from '../../../src/model/vm/drives.ts';
import { served } from './served-cluster.ts';

async function withWeb(options: string) {
  const api = await served();
  const ok = async (line: string) => {
    const { status, out, err } = await api.run(line);
    expect(status, `${line}: ${err}`).toBe(0);
    return out;
  };
  await ok('firewall create ssh');
  await ok(`vm create web --memory 96M --disk 4M ${options}`.trim());
  const set = async (change: string) => (await api.json(`vm set web ${change}`)).spec;
  const refusal = async (change: string) => (await api.run(`vm set web ${change}`)).err;
  return { ...api, ok, set, refusal };
}

it('changes and removes single keys of a card', async () => {
  const card = 'bridge=br0,vlan=20,mtu=1400,model=e1000e,filter=mac,allow=router,firewall=ssh';
  const { set, refusal, json } = await withWeb(`--nic ${card}`);
  const [before] = (await json('vm show web')).spec.nics;
  expect((await set('--nic nic0,bridge=br0,model=virtio')).nics).toEqual([
    { ...before, model: 'virtio' },
  ]);
  expect(await refusal('--nic bridge=br1')).toContain('`allow=router` was given for its present');
  const { allow, mtu, ...kept } = before;
  expect((await set('--nic bridge=br1,allow=none,mtu=none,model=e1000e')).nics).toEqual([
    { ...kept, bridge: 'br1' },
  ]);
  expect(await refusal('--nic user')).toContain('filter=none,firewall=none');
  await set('--nic user,restrict=yes,filter=none,firewall=none');
  expect((await set('--nic user,forward=2222:22')).nics).toMatchObject([{ restrict: true }]);
  expect((await set('--nic forward=none')).nics[0]).not.toHaveProperty('forwards');
  expect(await refusal('--nic mac=00:00:00:00:00:00')).toContain('cannot be all zeros');
});

it.each([
  [{ restrict: false }, true],
  [{ restrict: null }, true],
  [{ bridge: 'br0', restrict: null }, false],
  [{ model: 'virtio' }, false],
])('needs an admin for the change %j of a card: %s', (nic0, isNeeded) => {
  const field = { mark: 'card', holder: { nic0 }, key: 'nic0', inner: [] };
  expect(hostReach([field]) !== null).toBe(isNeeded);
});

it('keeps the other parts of an address, an affinity and a topology', async () => {
  const { set, refusal } = await withWeb(
    '--nic bridge=br0 --ip 192.0.2.5/24,gateway=192.0.2.1,dns=192.0.2.2 --topology cores=2 --affinity host-1:2,host-2,required=yes',
  );
  const spec = await set('--ip 192.0.2.6/24 --topology threads=2 --affinity host-1,host-3');
  const address = { address: '192.0.2.6/24', dns: ['192.0.2.2'] };
  expect(spec).toMatchObject({
    cloudInit: { ip: { nic0: { ...address, gateway: '192.0.2.1' } } },
    topology: { sockets: 1, cores: 2, threads: 2 },
    affinity: { hosts: ['host-1', 'host-3'], ranks: { 'host-1': 2 }, required: true },
  });
  expect(await refusal('--ip 198.51.100.6/24')).toContain('gateway=none');
  const less = await set('--ip gateway=none --affinity required=no');
  expect(less.cloudInit.ip.nic0).toEqual(address);
  expect(less.affinity).toEqual({ ...spec.affinity, required: false });
});

it('adds to a list, removes from it by name, and replaces it with --unset', async () => {
  const { set, refusal } = await withWeb('--check exec:a --after db --anti-affinity front');
  expect(await set('--check exec:b --after dns --anti-affinity rack')).toMatchObject({
    checks: ['exec:a', 'exec:b'],
    after: ['db', 'dns'],
    separate: ['front', 'rack'],
  });
  expect(await set('--remove-check exec:a --remove-anti-affinity front')).toMatchObject({
    checks: ['exec:b'],
    separate: 'rack',
  });
  expect(await refusal('--remove-after mail')).toContain('It has db, dns');
  expect((await set('--unset after --after mail')).after).toEqual(['mail']);
});

it('marks the protections that a file takes away', async () => {
  const { ok, file, json } = await withWeb('--nic bridge=br0,vlan=20,filter=mac,firewall=ssh');
  const text =
    'name: web\nmemory: 96M\ndisks: [{size: 4M}]\nnics: [{bridge: br0}]\nprotected: false\n';
  const plan = await ok(`apply -f ${file('web.yaml', text)}`);
  expect(plan).toContain('(destructive: the card loses its firewall and its MAC address filter)');
  expect(plan).toContain('(destructive: HA no longer restarts it)');
  const [card] = (await json('vm show web')).spec.nics;
  expect(Object.keys(card).sort()).toEqual(['bridge', 'mac', 'model', 'name']);
});

it('boots the built-in guest only without a sign of another system', async () => {
  const { set, json, manager } = await withWeb('');
  const spec = await set('--description test');
  expect([spec.boot, withIso(spec, { name: 'cdrom' }).boot]).toEqual(['counter', 'disk']);
  expect((await set('--os windows')).boot).toBe('disk');
  expect((await json('vm create win --memory 96M --disk 4M --os windows')).spec.boot).toBe('disk');
  const request = { name: 'api', memoryBytes: 2 ** 27, disks: [{ sizeBytes: 2 ** 20 }] };
  expect((await manager.createVm({ ...request, os: 'other' })).spec.boot).toBe('disk');
});

it('shows in a plan that a new system ends the built-in guest, unless the file keeps that', async () => {
  const { ok, file } = await withWeb('');
  const apply = (more: string) =>
    ok(`apply -f ${file('web.yaml', `name: web\nmemory: 96M\ndisks: [{size: 4M}]\n${more}`)}`);
  await apply('os: other\nboot: counter');
  expect(await apply('os: windows')).toContain('boot: counter -> disk');
});

it.each([
  ['# Web server\n#cloud-config\n', false],
  ['# cloud-config\n', false],
  ['Content-Type: text/cloud-config\n\n{}', false],
  ['#ps1\n', false],
  ['Content-Type: multipart/mixed;\n boundary="a"\nMIME-Version: 1.0\n', true],
  ['## template: jinja\n#cloud-config\n', true],
  ['#include-once\n', true],
])('takes the user data %j only if cloud-init would: %s', async (userData, isTaken) => {
  const { send } = await withWeb('');
  const { status } = await send('PATCH /v1/vms/web', JSON.stringify({ cloudInit: { userData } }));
  expect(status).toBe(isTaken ? 200 : 400);
});
