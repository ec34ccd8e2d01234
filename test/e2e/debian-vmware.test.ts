// A Debian guest commits rows to a snapshot in an ESXi folder while it is imported. Plain QEMU stands in for ESXi.
// It needs the image of `make debian-image`.

import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { createClient } from '../../src/api/client/client.ts';
import { run } from '../../src/lab/program.ts';
import { runCaptured } from '../machine/cli/run-cli.ts';
import { VmwareFolder } from '../support/import/vmware-folder.ts';
import { bridgedLab } from './support/bridged-lab.ts';
import {
  address,
  counterAt,
  image,
  MINUTE_MS,
  patiently,
  serveDhcp,
  showConsolesOnFailure,
} from './support/debian-guest.ts';

const mac = '00:50:56:80:00:07';
const forwarded = '127.0.0.1:8080';

test('a VMware guest that is imported while it writes boots with all its rows', {
  timeout: 30 * MINUTE_MS,
}, async ({ signal, onTestFinished }) => {
  expect(existsSync(image), 'run `make debian-image` first').toBe(true);
  const lab = await bridgedLab(signal, { hosts: 1 });
  const [host] = lab.cluster.hosts;
  const info = JSON.parse(await run(['qemu-img', 'info', '--output=json', image]));
  const vm = new VmwareFolder(lab.folder, 'db', info['virtual-size']);
  await run(['qemu-img', 'convert', '-O', 'raw', image, vm.at('db-flat.vmdk')]);
  vm.settings = { 'ethernet0.present': 'TRUE', 'ethernet0.address': mac };
  vm.snapshot();
  vm.powerOn();
  // QEMU would sync after each new sector of the snapshot. The page cache outlives its end.
  const drive = `file=${vm.top},format=vmdk,if=virtio,cache=unsafe`;
  const old = lab.spawnOnClient(
    ...['qemu-system-x86_64', '-M', 'q35', '-accel', 'tcg,tb-size=128', '-m', '512'],
    ...['-nodefaults', '-display', 'none', '-drive', drive],
    ...['-nic', `user,restrict=on,model=virtio-net-pci,mac=${mac},hostfwd=tcp:${forwarded}-:80`],
  );
  const oldEnded = once(old, 'close');
  const rows = async () => (await counterAt(lab, forwarded)).counter;
  await expect.poll(rows, patiently).toBeGreaterThan(5);

  // Debian's cloud kernel has no driver for SATA.
  const options = '--map-network br0 --policy single --disk-bus scsi --nic-model virtio'.split(' ');
  const command = ['--socket', host.socket, 'vm', 'import', vm.vmx, ...options];
  expect((await runCaptured(command)).err).toContain('VM db still runs');
  let said = '';
  const imported = runCaptured([...command, '--warm'], { err: (text) => (said += text) });
  await expect.poll(() => said, patiently).toMatch(/Shut it down|error:/);
  await expect.poll(rows, patiently).toBeGreaterThan((await rows()) + 5);
  const committed = await rows();
  old.kill('SIGTERM');
  await oldEnded;
  vm.powerOff();
  const { status } = await imported;
  expect(said).not.toContain('error:');
  expect(status).toBe(0);
  await lab.holdfast(host, 'disk', 'export', 'db/disk0', vm.at('copy.raw'));
  expect(await run(['qemu-img', 'compare', vm.top, vm.at('copy.raw')])).toContain('identical');

  await serveDhcp(lab, mac);
  onTestFinished(showConsolesOnFailure(lab, (await createClient([host.socket]).vm('db')).id));
  await lab.holdfast(host, 'vm', 'start', 'db');
  await expect.poll(() => counterAt(lab, address), patiently).toMatchObject({ intact: true });
  expect((await counterAt(lab, address)).counterAtBoot).toBeGreaterThanOrEqual(committed);
});
