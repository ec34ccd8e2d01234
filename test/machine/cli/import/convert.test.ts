// `vm import --convert` on a simulated cluster. test/suites/convert/ has the real virt-v2v.

import { expect, it } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { assertConvertible } from '../../../../src/model/snapshots/guest-conversion.ts';
import { hardDisks } from '../../../../src/model/vm/vm.ts';
import { VmwareFolder } from '../../../support/import/vmware-folder.ts';
import { acceptUploads } from '../../manual/uploads.ts';
import { testFolder } from '../run-cli.ts';
import { served } from '../served-cluster.ts';

const mac = '00:50:56:80:00:07';

it('refuses before the copy what cannot work, and keeps the copy if its conversion fails', async () => {
  const host = await served();
  const { run, cluster, file } = host;
  acceptUploads(host);
  const { virtual, manager } = cluster.machine('host-1');
  const { converter } = virtual;
  const command = `vm import ${new VmwareFolder(testFolder(), 'db', 2 ** 20).vmx} --convert`;
  converter.lack = new HoldfastError('conflict', 'host-1 needs virt-v2v');
  expect((await run(command)).err).toContain('needs virt-v2v');
  converter.lack = null;
  expect((await run(`${command} --disk-bus scsi`)).err).toContain('cannot be used with');
  const adopted = file(
    '1.conf',
    `name: db\nmemory: 128\nsata0: ${file('a.raw', 'x'.repeat(2 ** 20))}\n`,
  );
  expect((await run(`vm import ${adopted} --adopt --convert`)).err).toContain('Leave out --adopt');
  expect(() => manager.vm('db')).toThrow('There is no VM db');

  converter.outcome = new HoldfastError('guest-failed', 'no bootloader detected', { hint: '' });
  const failed = await run(command);
  expect(failed.status).toBe(1);
  expect(failed.err).toMatch(/no bootloader detected.*is kept.*holdfast vm convert db/s);

  converter.outcome = { virtioDisks: false, virtioCards: false, notes: ['virtio-win is missing'] };
  const { out, err } = await run('vm convert db');
  expect(out).toContain('got no virtio drivers');
  expect(err).toContain('note: virtio-win is missing.');
  expect(manager.vm('db').spec.disks[0]).toMatchObject({ bus: 'sata' });
});

async function windowsWithCard() {
  const host = await served();
  acceptUploads(host);
  const old = new VmwareFolder(testFolder(), 'dc', 2 ** 20);
  old.settings = { 'ethernet0.present': 'TRUE', 'ethernet0.address': mac };
  old.attach('dc.vmdk');
  return { ...host, old, converter: host.cluster.machine('host-1').virtual.converter };
}

it('gives the converter the static address of a card, and refuses a bad one before the copy', async () => {
  const { run, old, converter } = await windowsWithCard();
  const command = `vm import ${old.vmx} --map-network user --static-ip`;
  for (const [rest, refusal] of [
    ['192.0.2.5/24', 'needs --convert'],
    ['nic1,192.0.2.5/24 --convert', 'nic1: it has no such card'],
    ['192.0.2.5/24,gateway=192.0.3.1 --convert', 'outside the subnet'],
    ['192.0.2.5/24 --static-ip 192.0.2.6/24 --convert', 'has an address already'],
  ])
    expect((await run(`${command} ${rest}`)).err).toContain(refusal);
  expect((await run(`${command} 192.0.2.5/24,gateway=192.0.2.1 --convert`)).status).toBe(0);
  expect(converter.addresses).toEqual([{ mac, address: '192.0.2.5/24', gateway: '192.0.2.1' }]);
  expect((await run('vm convert dc --static-ip nic3,192.0.2.6/24')).err).toContain('no such card');
  await run('vm convert dc --static-ip nic0,192.0.2.6/24,dns=192.0.2.2');
  expect(converter.addresses).toEqual([{ mac, address: '192.0.2.6/24', dns: ['192.0.2.2'] }]);
});

it.each([false, true])(
  'repeats a failed conversion of a wave, unless the VM has run: %s',
  async (hasRun) => {
    const { run, file, old, converter, cluster } = await windowsWithCard();
    const entry = `source: ${old.vmx}, wave: 1, convert: true, staticIp: {nic0: {address: 192.0.2.5/24}}`;
    const command = `vm import --file ${file('move.yaml', `networks: {"*": user}\nvms: [{${entry}}]`)}`;
    const works = converter.outcome;
    converter.outcome = new HoldfastError('guest-failed', 'no bootloader detected', { hint: '' });
    const byHand = 'holdfast vm convert dc --static-ip nic0,192.0.2.5/24';
    expect((await run(command)).out).toContain(byHand);
    converter.outcome = works;
    for (const line of hasRun ? ['vm start dc', 'vm stop dc --force'] : ['snapshot create dc'])
      expect(await run(line)).toMatchObject({ status: 0 });
    const { out, status } = await run(command);
    expect([status, out]).toEqual([
      0,
      expect.stringContaining(hasRun ? byHand : 'Converted VM dc'),
    ]);
    expect(converter.addresses).toEqual([{ mac, address: '192.0.2.5/24' }]);
    const { disks } = cluster.machine('host-1').manager.vm('dc').spec;
    expect(hardDisks(disks).map(({ bus = 'virtio' }) => bus)).toEqual([hasRun ? 'sata' : 'virtio']);
  },
);

it('converts no Ceph image that the old VM still has', () => {
  const disk = { name: 'disk0', storage: 'fast', image: 'vm-100-disk-0' };
  expect(() => assertConvertible({ name: 'db', disks: [{ ...disk, adopted: true }] })).toThrow(
    'adopted image',
  );
  expect(() => assertConvertible({ name: 'db', disks: [disk] })).not.toThrow();
});
