// A guest that tags its own frames, on a bridge with VLAN filtering whose uplink carries all of its VLANs. The steps build
// on each other.

import { afterAll, afterEach, expect, it } from 'vitest';
import { KvmMachine } from './kvm-machine.ts';

const machine = new KvmMachine();
const { api } = machine;
const vm = 'router';

/** Whether the guest answers on this card in this VLAN. 1 is the untagged network. */
async function answers(vlan: number, card = 0): Promise<boolean> {
  return (await machine.run(`ping -c 1 -w 10 10.${vlan}.${card}.2`)).status === 0;
}

afterEach(async ({ task }) => {
  if (task.result?.state !== 'fail') return;
  const logs = await machine.run(
    'journalctl --lines 40 --output cat -u holdfast; bridge vlan; holdfast vm log router',
  );
  console.error(`${machine.console().slice(-1500)}\n${logs.out}`);
});
afterAll(() => machine.remove());

it('boots a host whose uplink leads to a client in three VLANs', async () => {
  await machine.install('single');
  await machine.boot();
  await machine.sh(`bridge vlan add vid 30-32 dev uplink
    for n in 0 1; do ip address add 10.1.$n.1/24 dev client; done
    for vlan in 30 31 32; do
      ip link add client.$vlan up link client type vlan id $vlan
      for n in 0 1; do ip address add 10.$vlan.$n.1/24 dev client.$vlan; done
    done`);
  await machine.until('the host is ready', async () =>
    (await api.hosts()).every(({ capabilities }) => Boolean(capabilities?.machineTypes.length)),
  );
});

it('carries two VLANs on a trunk, and drops a third and untagged frames', async () => {
  await machine.createVm({
    body: {
      name: vm,
      boot: 'trunk',
      memoryBytes: 192 * 2 ** 20,
      disks: [{ sizeBytes: 8 * 2 ** 20 }],
      policy: 'single',
      nics: [{ bridge: 'br0', vlans: [30, 31] }],
    },
  });
  await machine.until('the guest has started', async () => {
    if ((await api.vm(vm)).power === 'running') return true;
    return api.call('POST /v1/vms/:vm/start', { vm, body: {} });
  });
  for (const vlan of [30, 31]) await machine.until(`VLAN ${vlan} passes`, () => answers(vlan));
  expect([await answers(32), await answers(1)]).toEqual([false, false]);
});

it('plugs a trunk with the third VLAN and the untagged network into the running guest', async () => {
  const addNics = [{ bridge: 'br0', vlan: 1, vlans: ['32-40'] }];
  await machine.until('the card is added', async () => {
    if ((await api.vm(vm)).spec.nics?.length === 2) return true;
    return api.call('PATCH /v1/vms/:vm', { vm, body: { addNics } });
  });
  for (const vlan of [32, 1]) await machine.until(`VLAN ${vlan} passes`, () => answers(vlan, 1));
  expect(await answers(30, 1)).toBe(false);
});
