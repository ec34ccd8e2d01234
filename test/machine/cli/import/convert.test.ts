// `vm import --convert` on a simulated cluster. test/suites/convert/ has the real virt-v2v.

import { expect, it } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { assertConvertible } from '../../../../src/model/snapshots/guest-conversion.ts';
import { VmwareFolder } from '../../../support/import/vmware-folder.ts';
import { acceptUploads } from '../../manual/uploads.ts';
import { testFolder } from '../run-cli.ts';
import { served } from '../served-cluster.ts';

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

it('converts no Ceph image that the old VM still has', () => {
  const disk = { name: 'disk0', storage: 'fast', image: 'vm-100-disk-0' };
  expect(() => assertConvertible({ name: 'db', disks: [{ ...disk, adopted: true }] })).toThrow(
    'adopted image',
  );
  expect(() => assertConvertible({ name: 'db', disks: [disk] })).not.toThrow();
});
