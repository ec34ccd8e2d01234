// A host on LUKS2, which its TPM unlocks. The commands are those of docs/operating/encryption.md. The steps build on each
// other.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, expect, it } from 'vitest';
import type { Finding } from '../../../src/daemon/doctor/finding.ts';
import { KvmMachine } from './kvm-machine.ts';

const MiB = 2 ** 20;
const machine = new KvmMachine();
const { api } = machine;
/** The first is in each block that the guest writes: see guest/counter.c. */
const markers = ['HFGUEST1', 'marker-in-cloud-init', 'PRIVATE KEY'];
let drive = '';

const page = readFileSync(
  join(import.meta.dirname, '../../../docs/operating/encryption.md'),
  'utf8',
);

/** Runs the manual's block of commands that begins so, as somebody who types the passphrase when asked. */
function asInManual(beginning: string): Promise<string> {
  const block = page
    .split('\n\n')
    .find((one) => /^ {4}/.test(one) && one.trim().startsWith(beginning));
  if (block === undefined)
    throw new Error(`the manual has no commands that begin with ${beginning}`);
  return machine.sh(`export DRIVE=/dev/vdb PASSWORD='a recovery passphrase'
    cryptsetup() { echo "$PASSWORD" | command cryptsetup "$@"; }
    ${block}`);
}

const untilMainIs = (encryption: string) =>
  machine.until(`the main device is ${encryption}`, async () => {
    const [host] = await api.hosts();
    const isReady = host?.state === 'master' && Boolean(host.capabilities?.machineTypes.length);
    return isReady && host.devices?.[0]?.encryption === encryption;
  });

/** See guest/http.c. */
const answer = (): Promise<{ counter: number; counterAtBoot: number; intact: boolean }> =>
  machine.until('the guest has counted', async () => {
    const said = JSON.parse(await machine.sh('curl -sS --max-time 20 http://192.0.2.10'));
    return said.counter > said.counterAtBoot && said;
  });

async function findings(): Promise<string[]> {
  const { out } = await machine.run('holdfast --output json doctor');
  const all = JSON.parse(out).checks as Finding[];
  return all
    .filter(({ check }) => check === 'encryption')
    .map(({ status, text }) => `${status}: ${text}`);
}

afterEach(async ({ task }) => {
  if (task.result?.state !== 'fail') return;
  const logs = await machine.run('journalctl --lines 80 --output cat');
  console.error(`${machine.console().slice(-1500)}\n${logs.out}`);
});
afterAll(() => machine.remove());

it('refuses to require encryption on a plain host', async () => {
  await machine.install('single');
  drive = machine.addTpmAndDrive(512 * MiB);
  await machine.boot();
  await untilMainIs('plain');
  const required = api.call('PUT /v1/cluster/encryption', { body: { required: true } });
  await expect(required).rejects.toThrow('No host that holds data has an encrypted main device');
});

it('moves the host onto LUKS2, and runs a guest there', async () => {
  await asInManual('cryptsetup luksFormat');
  await asInManual('systemctl stop holdfast');
  await asInManual('mkdir -p /var/lib/holdfast');
  await machine.sh('systemctl start holdfast; rm -r /var/lib/holdfast.plain');
  await untilMainIs('encrypted');
  await api.call('PUT /v1/cluster/encryption', { body: { required: true } });
  await machine.createVm({
    body: {
      name: 'web',
      memoryBytes: 128 * MiB,
      disks: [{ sizeBytes: 8 * MiB }],
      policy: 'single',
      nics: [{ bridge: 'br0', vlan: 20 }],
      cloudInit: {
        userData: `#cloud-config\n# ${markers[1]}\n`,
        ip: { nic0: { address: '192.0.2.10/24' } },
      },
    },
  });
  await machine.until('the guest has started', async () => {
    return (
      (await api.vm('web')).power === 'running' ||
      api.call('POST /v1/vms/:vm/start', { vm: 'web', body: {} })
    );
  });
  expect(await answer()).toMatchObject({ counterAtBoot: 0, intact: true });
});

it("has the guest's text on the opened volume, and none of it on the drive", async () => {
  await machine.sh('sync');
  const raw = readFileSync(drive);
  expect(raw.includes('systemd-tpm2')).toBe(true);
  for (const marker of markers) {
    expect(await machine.succeeds(`grep -qaF '${marker}' /dev/mapper/holdfast`), marker).toBe(true);
    expect(raw.includes(marker), marker).toBe(false);
  }
});

it('returns by itself after a power cut, and restarts the guest', async () => {
  await machine.until(
    'the VM is protected',
    async () => (await api.vm('web')).protection.status === 'protected',
  );
  const { counter } = await answer();
  await machine.cutPower();
  await machine.boot();
  await untilMainIs('encrypted');
  const after = await answer();
  expect(after.intact).toBe(true);
  expect(after.counterAtBoot).toBeGreaterThanOrEqual(counter);
  expect(await machine.sh('systemctl show --value --property=NRestarts holdfast')).toBe('0');
  await api.call('POST /v1/vms/:vm/stop', { vm: 'web', body: { force: true } });
});

it('tells real stacks of block devices apart', async () => {
  const stacks = await machine.sh('encryption-stacks');
  const expected = Object.fromEntries(stacks.split('\n').map((line) => line.split(' ')));
  expect(Object.keys(expected).length).toBeGreaterThan(8);
  await machine.sh('systemctl restart holdfast');
  const devices = await machine.until('the devices are in use', async () => {
    const [{ devices: all = [] } = {}] = await api.hosts();
    return all.length > 1 && all.every(({ problem }) => problem === null) && all.slice(1);
  });
  expect(Object.fromEntries(devices.map(({ name, encryption }) => [name, encryption]))).toEqual(
    expected,
  );
});

it('has doctor find plain swap and dropped discards', async () => {
  await machine.sh(`for file in /swap /var/lib/holdfast/swap; do
    head -c 4M /dev/zero >$file; chmod 600 $file; mkswap $file; swapon $file; done`);
  const found = await findings();
  expect(found.filter((one) => !one.includes('/stacks/') && !one.includes('discards'))).toEqual([
    "warning: /swap is not encrypted, and can hold the guests' memory, as swap",
  ]);
  expect(found.join()).toContain('drops the discards of /dev/mapper/under-lvm');
  expect(found.join()).not.toContain('/dev/mapper/holdfast');
  await machine.sh('swapoff --all');
});

it('stays off its empty mount point if the TPM refuses, until it gets the passphrase', async () => {
  await machine.sh(`tpm2_pcrextend 7:sha256=${'1'.repeat(64)}
    systemctl stop holdfast
    systemctl stop var-lib-holdfast.mount systemd-cryptsetup@holdfast`);
  expect(await machine.succeeds('systemctl start systemd-cryptsetup@holdfast')).toBe(false);
  await machine.sh('systemctl start holdfast');
  await machine.until(
    'the daemon has given up once',
    async () =>
      Number(await machine.sh('systemctl show --value --property=NRestarts holdfast')) > 0,
  );
  expect(await machine.sh('ls -A /var/lib/holdfast')).toBe('');
  await asInManual('cryptsetup open');
  await untilMainIs('encrypted');
  await machine.sh(`systemctl stop holdfast
    systemctl stop var-lib-holdfast.mount systemd-cryptsetup@holdfast
    [ ! -e /dev/mapper/holdfast ] || cryptsetup close holdfast
    systemctl start systemd-cryptsetup@holdfast`);
});
