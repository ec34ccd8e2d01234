// Disks on iSCSI LUNs, and Debian's fence_redfish with a mock of the controller that really cuts the emulated host's power.

import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { VmReply } from '../../../src/schema/vm/vm.ts';
import { redfishMock } from '../../support/redfish-mock.ts';
import { type EmulatedMachine, namespace, Rig, until } from './rig.ts';
import { WriterDisk } from './writer.ts';

const rig = new Rig();
const { h1, h2, nas } = rig;
const target = 'iqn.2000-01.invalid.holdfast:nas';
/** Each VM has the LUN of its name. */
const disks = {
  unfenced: new WriterDisk(nas, '/data/unfenced'),
  fenced: new WriterDisk(nas, '/data/fenced'),
};
const vms = Object.keys(disks);
const login = { username: 'fence', password: 'a-long-password' };

/** Requests wait for the target as long as it takes, as under multipath's `queue_if_no_path`. There is no udev. */
async function attachLuns(host: EmulatedMachine): Promise<void> {
  const node = `iscsiadm -m node -T ${target} -p ${nas.address}`;
  await host.sh(`modprobe -a iscsi_tcp sd_mod
    echo InitiatorName=iqn.2000-01.invalid.holdfast:${host.name} >/etc/iscsi/initiatorname.iscsi
    sed -i '/^iscsid.startup/d' /etc/iscsi/iscsid.conf
    setsid iscsid --foreground >/data/iscsid.log 2>&1 &
    ${node} -o new
    ${node} -o update -n node.session.timeo.replacement_timeout -v 86400`);
  await until(`${host.name} logs in`, () => host.sh(`iscsiadm -m session || ${node} --login`));
  for (const [index, vm] of vms.entries()) {
    const link = `name=$(ls /sys/class/scsi_disk/*:${index + 1}/device/block); ln -sf $name /dev/${vm}; test -b /dev/${vm}`;
    await until(`${host.name} has the LUN ${vm}`, () => host.sh(link));
  }
}

/** The controller of h1 is at 10.9.0.3:443, so it stays reachable when the host's cable is pulled. */
async function startController() {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-test-'));
  const socketPath = join(folder, 'bmc');
  const power = { isOn: () => h1.isOn, forceOff: () => h1.cutPower() };
  const mock = await redfishMock({ ...login, ...power, socketPath });
  const relay = `net.createServer((it) => stream.pipeline(it, net.connect('${socketPath}'), it, () => {})).listen(443, '10.9.0.3')`;
  const child = spawn('ip', ['netns', 'exec', namespace, process.execPath, '-e', relay]);
  onTestFinished(() => {
    child.kill();
    mock.close();
    rmSync(folder, { recursive: true });
  });
  return mock;
}

beforeAll(async () => {
  await rig.start();
  for (const disk of Object.values(disks)) await disk.create();
  const admin = 'tgtadm --lld iscsi --tid 1';
  await nas.sh(`setsid tgtd --foreground --iscsi portal=${nas.address}:3260 >/data/log 2>&1 &`);
  await until('the target is up', () => nas.sh(`${admin} -m target -o new -T ${target}`));
  for (const [index, vm] of vms.entries())
    await nas.sh(`${admin} -m logicalunit -o new --lun ${index + 1} -b /data/${vm}`);
  await nas.sh(`${admin} -m target -o bind -I 10.9.0.0/24`);
  await Promise.all([h1, h2].map(attachLuns));
});
afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') console.log(await rig.evidence());
});
afterAll(() => rig.remove());

/** Starts the VM on h1, and pulls that host's cable during its writes. Resolves when it writes on h2. */
async function failOver(vm: keyof typeof disks, settings = ''): Promise<void> {
  const shown = () => rig.witness.json<VmReply>(`vm show ${vm}`);
  await rig.holdfast(
    `vm create ${vm} --memory 32MiB --boot disk --disk path=/dev/${vm}${settings}`,
  );
  await until(`${vm} starts`, () => rig.holdfast(`vm start ${vm} --on h1`));
  await disks[vm].untilWrites(1);
  await rig.untilProtected(vm);
  await h1.pullCable();
  const pulledMs = performance.now();
  await disks[vm].untilWrites(2);
  console.log(`${vm}: writes again after ${Math.round((performance.now() - pulledMs) / 1000)} s`);
  await until(`${vm} is on h2`, async () => (await shown()).host === 'h2');
}

test('without fencing, a write of the former guest lands on the disk of its successor', async () => {
  await failOver('unfenced', ',unfenced=yes');
  expect(await disks.unfenced.isIntact()).toBe(true);
  await h1.plugCable();
  await until('the late write has landed', async () => !(await disks.unfenced.isIntact()));
  await rig.untilHealthy();
  await rig.holdfast('vm stop unfenced --force');
});

test('a fence agent switches the host off, and the VM restarts with an intact disk', async () => {
  const controller = await startController();
  const set = `host fence-agent set h1 --address 10.9.0.3 --username ${login.username} --option ssl_insecure=1`;
  const tested = await until('the agent answers', () =>
    rig.witness.sh(`echo ${login.password} | holdfast ${set} --password-file -`),
  );
  expect(tested).toMatch(/From h2 +the power is on/);
  expect(controller.resets).toEqual([]);

  await failOver('fenced');
  expect(controller.resets).toEqual(['ForceOff']);
  expect(h1.isOn).toBe(false);

  await h1.plugCable();
  await h1.powerOn();
  await attachLuns(h1);
  await h1.startDaemon();
  await rig.untilHealthy();
  await disks.fenced.untilWrites(2);
  expect(await disks.fenced.boots()).toBe(2);
  expect(await disks.fenced.isIntact()).toBe(true);
  expect(controller.resets).toHaveLength(1);
  expect(await h2.sh(`grep -rl ${login.password} /data`)).toMatch(/^(\S*settings\.json\S*\n?)+$/);
});
