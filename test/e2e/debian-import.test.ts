// A VM that plain QEMU has run as libvirt defines it moves into a cluster with one command.
// It boots the built-in guest twice, which is too slow for `make test`, so `make test-debian` runs it.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createClient } from '../../src/api/client/client.ts';
import { run } from '../../src/lab/program.ts';
import { bridgedLab } from './support/bridged-lab.ts';
import { LoneGuest } from './support/lone-guest.ts';

const mac = '52:54:00:e9:80:37';
const uuid = 'd0a2ebdc-d6a7-4493-9771-b3a15dc2b0e4';
const address = '192.0.2.50';

const domain = (disk: string): string => `<domain type='qemu'>
  <name>old</name><uuid>${uuid}</uuid><memory unit='MiB'>96</memory>
  <os><type arch='x86_64' machine='q35'>hvm</type><kernel>/boot/vmlinuz</kernel></os>
  <devices>
    <disk type='file'><driver type='qcow2'/><source file='${disk}'/><target dev='vda' bus='virtio'/></disk>
    <interface type='network'><mac address='${mac}'/><source network='default'/><model type='virtio'/></interface>
  </devices>
</domain>`;

/** A DHCP server with one reservation. It offers to a DISCOVER (1), and acknowledges a REQUEST. */
const dhcpServer = `const socket = require('node:dgram').createSocket('udp4');
  socket.on('message', (request) => {
    if (request.toString('hex', 28, 34) !== '${mac.replaceAll(':', '')}') return;
    const options = [53, 1, request[242] === 1 ? 2 : 5, 1, 4, 255, 255, 255, 0, 51, 4, 0, 1, 0, 0, 255];
    const reply = Buffer.concat([request.subarray(0, 240), Buffer.from(options)]);
    reply[0] = 2;
    reply.set([${address.replaceAll('.', ',')}], 16);
    socket.send(reply, 68, '255.255.255.255');
  }).bind(67, () => socket.setBroadcast(true));`;

test('a libvirt VM is refused while it runs, and then answers with its data at its old MAC address', async ({
  signal,
}) => {
  const lab = await bridgedLab(signal, { hosts: 1 });
  const [host] = lab.cluster.hosts;
  const api = createClient([host.socket]);
  const [base, top, xml] = ['base.raw', 'top.qcow2', 'old.xml'].map((name) =>
    join(lab.folder, name),
  );
  await run(['qemu-img', 'create', '-f', 'raw', base, '8M']);
  await run(['qemu-io', '-f', 'raw', '-c', 'write -P 7 7M 1M', base]);
  await run(['qemu-img', 'create', '-f', 'qcow2', '-b', base, '-F', 'raw', top]);
  writeFileSync(xml, domain(top));
  const importIt = () =>
    lab.holdfast(host, 'vm', 'import', xml, '--map-network', 'default=br0', '--policy', 'single');

  const old = await LoneGuest.boot({
    folder: lab.folder,
    disk: ['-blockdev', `driver=qcow2,file.driver=file,file.filename=${top},node-name=disk`],
    machine: ['-uuid', uuid, '-nic', `user,restrict=on,model=virtio-net-pci,mac=${mac}`],
  });
  onTestFinished(() => old.kill());
  await old.heartbeat.next(/^wrote 2$/);
  await expect(importIt()).rejects.toThrow(`${top} is in use by another program`);
  expect(await api.vms()).toEqual([]);
  await old.kill();

  expect(await importIt()).toContain('Imported VM old');
  const copy = join(lab.folder, 'copy.raw');
  await lab.holdfast(host, 'disk', 'export', 'old/disk0', copy);
  expect(await run(['qemu-img', 'compare', top, copy])).toContain('identical');

  // This guest's disk has no boot loader.
  await api.setBoot('old', 'counter');
  await lab.onClient('ip', 'route', 'add', '255.255.255.255', 'dev', 'guests');
  lab.spawnOnClient(process.execPath, '-e', dhcpServer);
  await api.startVm('old');
  const get = `const get = () => fetch('http://${address}/').then((reply) => reply.text())
    .then(console.log, () => setTimeout(get, 300)); get()`;
  const service = JSON.parse(await lab.onClient(process.execPath, '-e', get));
  expect(service.intact).toBe(true);
  expect(service.counterAtBoot).toBeGreaterThanOrEqual(old.heartbeat.lastWritten);
  expect(await lab.onClient('ip', 'neighbour', 'show', address)).toContain(mac);
});
