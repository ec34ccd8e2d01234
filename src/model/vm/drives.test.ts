// Edits of a VM's CD-ROM drives.

import { expect, it } from 'vitest';
import { withIso } from './drives.ts';
import type { DiskSpec, VmSpec } from './vm.ts';

it('lets an ISO end the built-in guest only if the first disk is required', () => {
  const vm = (required: boolean) =>
    ({ name: 'web', boot: 'counter', disks: [{ name: 'disk0', required }] }) as unknown as VmSpec;
  const iso = { name: 'cdrom', media: 'cdrom' } as DiskSpec;
  expect(withIso(vm(true), iso).boot).toBe('disk');
  expect(() => withIso(vm(false), iso)).toThrow('must be required');
});
