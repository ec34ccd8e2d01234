// The extents of an encrypted VMDK read without an error, so every way of importing one must look at its descriptor.

import { execFileSync } from 'node:child_process';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { inspectDiskImage } from '../../../../src/platform/images/inspect.ts';
import { VmwareFolder } from '../../../support/import/vmware-folder.ts';
import { runCaptured, testFolder } from '../run-cli.ts';

const key = 'vmware:key/list/(pair/(fqid/<VMWARE-NULL>/provider/a1,HMAC%2dSHA%2d256,AAAA))';
const dryRun = (file: string) => runCaptured(['vm', 'import', '--dry-run', file]);

it.each([
  `encryptionKeys="${key}"`,
  `encryption.keySafe = "${key}"`,
  'ddb.iofilters = "spm:vmwarevmcrypt"',
])('refuses a disk with %s: below a snapshot, alone, and as its flat file', async (line) => {
  const vm = new VmwareFolder(testFolder(), 'web');
  vm.snapshot();
  appendFileSync(vm.at('web.vmdk'), `\n${line}\n`);
  const err = expect.stringContaining('web.vmdk is encrypted');
  expect(await dryRun(vm.vmx)).toMatchObject({ status: 2, err });
  await expect(inspectDiskImage(vm.at('web.vmdk'))).rejects.toThrow('is encrypted');
  await expect(inspectDiskImage(vm.at('web-flat.vmdk'), 'raw')).rejects.toThrow('is encrypted');
});

it('refuses a sparse file whose embedded descriptor has a key', async () => {
  const path = `${testFolder()}/disk.vmdk`;
  execFileSync('qemu-img', ['create', '-f', 'vmdk', path, '1M']);
  const bytes = readFileSync(path);
  bytes.write(`encryptionKeys="${key}"\n`, bytes.indexOf(0, 512));
  writeFileSync(path, bytes);
  await expect(inspectDiskImage(path)).rejects.toThrow('is encrypted');
});

it('takes the plain disk of a VM whose TPM is encrypted', async () => {
  const vm = new VmwareFolder(testFolder(), 'web');
  appendFileSync(vm.vmx, `\nvtpm.present = "TRUE"\nencryption.keySafe = "${key}"\n`);
  appendFileSync(vm.at('web.vmdk'), '\nencryptionKeys=""\nddb.iofilters = "spm"\n');
  expect(await dryRun(vm.vmx)).toMatchObject({ status: 0 });
  expect(await inspectDiskImage(vm.at('web.vmdk'))).toMatchObject({ format: 'vmdk' });
  expect(await inspectDiskImage(vm.at('web-flat.vmdk'), 'raw')).toMatchObject({ format: 'raw' });
});
