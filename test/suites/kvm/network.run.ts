// `holdfast network` with real bonds and VLANs, on a host with its own systemd. root/usr/local/sbin/managed-host describes
// the switch. The steps build on each other.

import { afterAll, afterEach, expect, it } from 'vitest';
import { KvmMachine } from './kvm-machine.ts';

const machine = new KvmMachine();
const { api } = machine;
const onH2 = (script: string) => machine.sh(`managed-host run sh -ec '${script}'`);
let guestBoot = '';

function fileWith({ ports = ['eth1', 'eth2'], id = 10, vlans = [20] } = {}) {
  const bond0 = { type: 'bond', ports } as const;
  const br0 = { type: 'bridge', uplink: 'bond0', vlans } as const;
  const cluster = { type: 'vlan', on: 'br0', id, addresses: ['10.9.0.2/24'] } as const;
  return { hosts: { h2: { bond0, br0, cluster } } };
}

/** The guest's boot id, which it tells over VLAN 20. */
const boot = (): Promise<string> =>
  machine.until(
    'the guest answers',
    async () => JSON.parse(await machine.sh('curl -sS --max-time 20 http://192.0.2.10')).boot,
  );

const status = () => api.call('GET /v1/network/change');
/** An emulated host may be too slow to answer for the plan. */
const begin = (body: object) =>
  machine.until('the change has begun', () => api.call('POST /v1/network/change', { body }));

async function untilStep(step: string) {
  await machine.until(`h2 has reached the step ${step}`, async () => {
    const { hosts, state } = await status();
    return (
      state !== 'running' ||
      hosts[0].step === step ||
      (step === 'recovering' && hosts[0].step === 'returning')
    );
  });
  return status();
}

const untilConnected = () =>
  machine.until('the hosts are connected', async () =>
    (await api.hosts()).every(
      ({ name, state, storage, capabilities }) =>
        ['master', 'connectedToMaster'].includes(state) &&
        storage === 'reachable' &&
        (name === 'h3' || Boolean(capabilities?.machineTypes.length)),
    ),
  );

/** Follows a failed trial to its end, at which all must be as before. */
async function problemAfterRollback(): Promise<string | null> {
  await untilStep('recovering');
  const { state, problem } = await untilStep('done');
  expect(state).toBe('failed');
  expect(await api.call('POST /v1/network/plan', { body: { file: fileWith() } })).toMatchObject({
    hosts: [],
    refusals: [],
  });
  expect(await onH2('ip -brief link show master bond0; cat /proc/net/vlan/cluster')).toMatch(
    /^eth1@.*\neth2@.*\ncluster +VID: 10\s/,
  );
  expect(await api.vm('web')).toMatchObject({ host: 'h2' });
  expect(await boot()).toBe(guestBoot);
  return problem;
}

afterEach(async ({ task }) => {
  if (task.result?.state !== 'fail') return;
  const inside = 'ip -brief address; bridge vlan; journalctl --lines 60 --output short-monotonic';
  const logs = await machine.run(
    `journalctl --lines 40 --output cat; managed-host run sh -c '${inside}'`,
  );
  console.error(
    `${machine.console().slice(-1500)}\n${logs.out}${logs.err}`,
    await status().catch(String),
  );
});
afterAll(() => machine.remove());

it('takes a network over, and gives it a bond', async () => {
  await machine.install('managed');
  await machine.boot();
  await untilConnected();
  const { hosts } = await api.call('GET /v1/network/file');
  expect(JSON.stringify(await api.call('GET /v1/network'))).toContain('"vlans":["10","20"]');
  expect(hosts['h2']).toHaveProperty('cluster', expect.objectContaining({ id: 10, on: 'br0' }));
  await begin({ file: fileWith(), takeOver: true });
  expect(await untilStep('done')).toMatchObject({ state: 'done' });
  expect(await onH2('cat /proc/net/bonding/bond0')).toMatch(
    /active-backup[^]*Interval \(ms\): 100[^]*Up Delay \(ms\): 5000/,
  );
});

it('adds and removes a VLAN under a guest, which loses no packet', async () => {
  await machine.createVm({
    body: {
      name: 'web',
      memoryBytes: 128 * 2 ** 20,
      disks: [{ sizeBytes: 8 * 2 ** 20 }],
      nics: [{ bridge: 'br0', vlan: 20 }],
      cloudInit: { ip: { nic0: { address: '192.0.2.10/24' } } },
    },
  });
  await machine.until('the guest has started', async () => {
    if ((await api.vm('web')).host === 'h2') return true;
    return api.call('POST /v1/vms/:vm/start', { vm: 'web', body: { on: 'h2' } });
  });
  guestBoot = await boot();
  const flaps = () => onH2(`ip -json -stats -stats link | grep -o "carrier_changes.:[0-9]*"`);
  const before = await flaps();
  await machine.sh(
    'systemd-run --unit ping --property KillSignal=SIGINT --property StandardOutput=file:/run/ping ping -i 0.3 192.0.2.10',
  );
  await begin({ vlans: { bridge: 'br0', add: ['30-31'] }, hosts: ['h2'] });
  expect(await untilStep('done')).toMatchObject({ state: 'done' });
  expect(await onH2('bridge vlan show dev bond0')).toMatch(/10\s+20\s+30\s+31$/);
  await begin({ vlans: { bridge: 'br0', remove: ['30-31'] }, hosts: ['h2'] });
  expect(await untilStep('done')).toMatchObject({ state: 'done' });
  expect(await onH2('bridge vlan show dev bond0')).toMatch(/10\s+20$/);
  // The last replies may still be under way, so only a gap counts as a loss.
  const replies = await machine.sh('systemctl stop ping; cat /run/ping');
  const answered = new Set(
    [...replies.matchAll(/icmp_seq=(\d+) ttl/g)].map(([, number]) => Number(number)),
  );
  expect(answered.size).toBeGreaterThan(50);
  expect(answered.size).toBe(Math.max(...answered));
  expect(await flaps()).toBe(before);
  expect(await api.call('GET /v1/migrations')).toEqual([]);
});

it('rolls a wrong VLAN back', async () => {
  await begin({ file: fileWith({ id: 11 }) });
  await untilStep('trying');
  expect(await problemAfterRollback()).toMatch(
    /^h2 has rolled back: it no longer heard h1, h3 on the HA network/,
  );
});

it("rolls back a bond on a port that has the cluster's VLAN, but not the guest's", async () => {
  await begin({ file: fileWith({ ports: ['eth3'] }) });
  await untilStep('trying');
  expect(await problemAfterRollback()).toMatch(
    /^h2 has rolled back: it no longer heard .*VLAN 20 of bridge br0$/,
  );
});

it('boots with its old network after a power cut in the middle of a change', async () => {
  await begin({ file: fileWith({ id: 11 }) });
  await untilStep('trying');
  await machine.until('the wrong VLAN is in force', async () =>
    /VID: 11\s/.test(await onH2('cat /proc/net/vlan/cluster')),
  );
  await machine.sh('echo 1 >/sys/fs/cgroup/system.slice/h2.service/cgroup.kill');
  await machine.until('h2 is off', async () => !(await machine.succeeds('systemctl is-active h2')));
  await machine.sh('systemctl start h2');
  expect(await problemAfterRollback()).toContain('has restarted during the trial');
});
