// Boot entries in OVMF's variables. test/suites/convert/ boots a guest from them.

import { expect, it } from 'vitest';
import { withBootEntries } from '../../../src/qemu/firmware/boot-entries.ts';
import { globalVariables } from '../../../src/qemu/firmware/variable-store.ts';

it('puts new entries first, once, and keeps the keys and the other entries', async () => {
  const build = 'uefi-secure-boot';
  const first = (await withBootEntries(new Uint8Array(4096), build, 'debian'))!;
  expect(await withBootEntries(first, build, 'debian')).toBeNull();
  const { BootOrder, ...kept } = Object.fromEntries(globalVariables(first));
  const second = globalVariables((await withBootEntries(first, build, 'ubuntu'))!);
  expect(kept).toHaveProperty('PK');
  expect(Object.fromEntries(second)).toMatchObject(kept);
  expect(second.get('BootOrder')?.subarray(6)).toEqual(BootOrder);
  await expect(withBootEntries(first.fill(7, 200), build, 'debian')).rejects.toThrow('damaged');
});
