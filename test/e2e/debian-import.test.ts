// A VM that plain QEMU has run as libvirt defines it moves into a cluster with one command.
// It needs the image of `make debian-image`.

import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { createClient } from '../../src/api/client/client.ts';
import { run } from '../../src/lab/program.ts';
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

const mac = '52:54:00:e9:80:37';
const uuid = 'd0a2ebdc-d6a7-4493-9771-b3a15dc2b0e4';

const domain = (disk: string): string => `<domain type='qemu'>
  <name>old</name><uuid>${uuid}</uuid><memory unit='MiB'>512</memory>
  <os><type arch='x86_64' machine='q35'>hvm</type><boot dev='hd'/></os>
  <devices>
    <disk type='file'><driver type='qcow2'/><source file='${disk}'/><target dev='vda' bus='virtio'/></disk>
    <interface type='network'><mac address='${mac}'/><source network='default'/><model type='virtio'/></interface>
  </devices>
</domain>`;

test('a libvirt VM is refused while it runs, and then answers with its data at its old MAC address', {
  timeout: 20 * MINUTE_MS,
}, async ({ signal, onTestFinished }) => {
  expect(existsSync(image), 'run `make debian-image` first').toBe(true);
  const lab = await bridgedLab(signal, { hosts: 1 });
  const [host] = lab.cluster.hosts;
  const api = createClient([host.socket]);
  const [top, xml] = ['top.qcow2', 'old.xml'].map((name) => join(lab.folder, name));
  await run(['qemu-img', 'create', '-f', 'qcow2', '-b', image, '-F', 'qcow2', top]);
  writeFileSync(xml, domain(top));
  const importIt = () =>
    lab.holdfast(
      host,
      ...['vm', 'import', xml, '--allow-backing', dirname(image)],
      ...['--map-network', 'default=br0', '--policy', 'single'],
    );
  const service = (at: string) => counterAt(lab, at);

  const forwarded = '127.0.0.1:8080';
  const old = lab.spawnOnClient(
    ...['qemu-system-x86_64', '-M', 'q35', '-accel', 'tcg,tb-size=128', '-m', '512', '-uuid', uuid],
    ...['-nodefaults', '-display', 'none', '-drive', `file=${top},format=qcow2,if=virtio`],
    ...['-nic', `user,restrict=on,model=virtio-net-pci,mac=${mac},hostfwd=tcp:${forwarded}-:80`],
  );
  const oldEnded = once(old, 'close');
  await expect.poll(async () => (await service(forwarded)).counter, patiently).toBeGreaterThan(5);
  await expect(importIt()).rejects.toThrow(`${top} is in use by another program`);
  expect(await api.vms()).toEqual([]);
  const before = await service(forwarded);
  old.kill('SIGKILL');
  await oldEnded;

  expect(await importIt()).toContain('Imported VM old');
  const copy = join(lab.folder, 'copy.raw');
  await lab.holdfast(host, 'disk', 'export', 'old/disk0', copy);
  expect(await run(['qemu-img', 'compare', top, copy])).toContain('identical');

  await serveDhcp(lab, mac);
  onTestFinished(showConsolesOnFailure(lab, (await api.vm('old')).id));
  await api.call('POST /v1/vms/:vm/start', { vm: 'old' });
  await expect.poll(() => service(address), patiently).toMatchObject({ intact: true });
  const after = await service(address);
  expect(after.boot).not.toBe(before.boot);
  expect(after.counterAtBoot).toBeGreaterThanOrEqual(before.counter);
  expect(await lab.onClient('ip', 'neighbour', 'show', address)).toContain(mac);
});
