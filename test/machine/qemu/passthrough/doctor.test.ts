// What `holdfast doctor` says about the devices that a host has in pools.

import { expect, test } from 'vitest';
import { checkPassthrough } from '../../../../src/daemon/doctor/passthrough-checks.ts';
import { SystemFiles } from '../../../../src/daemon/doctor/system-files.ts';
import { FakeSystem } from './fake-system.ts';

const card = (pool: string | null, kind?: string, detail = '') => ({
  ...{
    bus: 'pci',
    class: 'display',
    address: '0000:01:00.0',
    vendor: '10de',
    product: '2204',
    pool,
  },
  obstacle: kind === undefined ? null : { kind, detail },
});

function check({ root }: FakeSystem, devices: object[], hasEmptyPciPool = false): string[] {
  const subject = { passthrough: { devices, hasEmptyPciPool } };
  return checkPassthrough(subject as never, new SystemFiles(root)).map(
    ({ status, text, fix }) => `${status}: ${text}. ${fix}`,
  );
}

test('a missing IOMMU matters only with a pool, and the fix follows the firmware and the kernel options', () => {
  const system = new FakeSystem();
  expect(check(system, [card(null, 'no-iommu')])).toEqual([]);
  expect(check(system, [card(null, 'no-iommu')], true)).toEqual([
    expect.stringContaining('Enable VT-d'),
  ]);
  system.write('/sys/firmware/acpi/tables/DMAR', '');
  expect(check(system, [card('gpus', 'no-iommu')])).toEqual([
    expect.stringContaining('Add `intel_iommu=on iommu=pt` to'),
  ]);
  system.write('/proc/cmdline', 'quiet intel_iommu=off\n');
  expect(check(system, [card('gpus', 'no-iommu')])).toEqual([
    expect.stringContaining('Remove `intel_iommu=off` from'),
  ]);
});

test('each member that cannot be passed gets a warning with its fix', () => {
  const system = new FakeSystem();
  system.pci('0000:01:00.0', { kind: 'vga' });
  expect(check(system, [card('gpus'), card(null, 'in-use')])).toEqual([
    expect.stringMatching(/^ok: /),
  ]);
  const blocked = [
    card('gpus', 'shared-group', 'IOMMU group 7 also has 0000:02:00.0'),
    card('gpus', 'in-use', 'Xorg has it open'),
  ];
  expect(check(system, blocked)).toEqual([
    expect.stringMatching(/^warning: .* of pool gpus: IOMMU group 7 also has .* enable ACS/),
    expect.stringMatching(/Xorg has it open.*`vfio-pci.ids=10de:2204`/),
  ]);
});
