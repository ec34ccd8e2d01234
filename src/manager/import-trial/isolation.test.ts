import { expect, it } from 'vitest';
import type { BootDevice } from '../../model/vm/vm.ts';
import { isolated } from './isolation.ts';

it('says when the copy boots from a disk that the imported VM would never try', () => {
  const vm = { name: 'web', memoryBytes: 2 ** 30, disks: [{ sizeBytes: 2 ** 30 }] };
  const notes = (...bootOrder: BootDevice[]) => isolated({ ...vm, bootOrder }, 'try', 'a').notes;
  expect(notes('nic0')).toEqual([expect.stringContaining('only from the network')]);
  expect(notes('nic0', 'disk')).toEqual([]);
  expect(notes()).toEqual([]);
});
