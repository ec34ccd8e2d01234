// A cluster gets newer servers: its VMs run on them with the processor that they have, and new VMs keep every mitigation.

import { describe, expect, it } from 'vitest';
import { baselineCpu } from '../../../src/model/cpu/baseline.ts';
import { flagsToSynthesize, unmetCpu } from '../../../src/model/cpu/cpu.ts';
import { canSynthesize } from '../../../src/model/cpu/synthetic-flags.ts';
import { cpuOption } from '../../../src/qemu/devices/cpu.ts';
import { asOfRelease07, epycs, serverOffer, xeons } from '../../support/processors.ts';
import { disks, offer, threeHosts } from '../../virtual/cluster/vm/support.ts';

const newVmOn = (generation: string, debian = 13, changes = '') =>
  baselineCpu([serverOffer(generation, debian, changes)]);

it.each([
  ['Skylake', 'Skylake-Server-v5', 'Skylake-Server-v5'],
  ['Cascade Lake', 'Cascadelake-Server-v5', 'Cascadelake-Server-v5'],
  ['Ice Lake', 'Icelake-Server-v2', 'Icelake-Server-v2'],
  ['Sapphire Rapids', 'Icelake-Server-v2', 'Icelake-Server-v2'],
  ['Granite Rapids', 'Icelake-Server-v2', 'Icelake-Server-v2'],
  ['Rome', 'EPYC-v2', 'EPYC-Rome-v4'],
  ['Milan', 'EPYC-Milan-v1', 'EPYC-Milan-v2'],
  ['Genoa', 'EPYC-Milan-v1', 'EPYC-Genoa-v1'],
  ['Turin', 'EPYC-Milan-v1', 'EPYC-Genoa-v1'],
])('gives a new VM on %s the model %s on Debian 12, and %s on Debian 13', (name, ...models) => {
  for (const [index, debian] of [12, 13].entries()) {
    const [cpu, host] = [newVmOn(name, debian), serverOffer(name, debian)];
    expect(cpu.cpuModel).toBe(models[index]);
    expect([unmetCpu(cpu, host), flagsToSynthesize(cpu, host.cpu)]).toEqual([null, []]);
  }
});

const pairs = [xeons, epycs].flatMap((table) =>
  Object.keys(table).flatMap((older, index, all) => all.slice(index).map((it) => [older, it])),
);

describe.each([
  [12, 12],
  [12, 13],
  [13, 13],
])('from Debian %i to %i', (from, to) => {
  it.each(pairs)('a VM from %s runs on %s', (older, newer) => {
    const [first, added] = [serverOffer(older, from), serverOffer(newer, to)];
    const existing = baselineCpu([asOfRelease07(first)]);
    expect(unmetCpu(existing, added)).toBeNull();
    const isFlawGone = (flag: string) => !{ ...xeons, ...epycs }[newer].includes(flag);
    expect(flagsToSynthesize(existing, added.cpu).sort()).toEqual(
      ['fb-clear', 'rsba'].filter(
        (it) => existing.baseCpuFlags.includes(`+${it}`) && isFlawGone(it),
      ),
    );
    // A VM that is created afterwards loses nothing, also while the older hosts have release 0.7.0.
    for (const old of [first, asOfRelease07(first)])
      expect(baselineCpu([old, added])).toEqual(existing);
  });
});

it('gives the latest Xeons their instructions, and with `tsx=auto` their own models', () => {
  const { baseCpuFlags } = newVmOn('Sapphire Rapids');
  expect(baseCpuFlags).toEqual(expect.arrayContaining(['+sha-ni', '+avx512-fp16', '+avx-vnni']));
  expect(baseCpuFlags).not.toContain('+amx-tile');
  const withTsx = (name: string) => newVmOn(name, 13, 'hle rtm taa-no');
  expect(withTsx('Granite Rapids').cpuModel).toBe('GraniteRapids-v2');
  expect(unmetCpu(withTsx('Sapphire Rapids'), serverOffer('Granite Rapids', 13))).toBe(
    'CPU model SapphireRapids-v3 (missing: hle, rtm, taa-no)',
  );
});

it.each([
  ['Ice Lake', '', 'Ice Lake', '-fb-clear', 'CPU flag fb-clear'], // old microcode
  ['Ice Lake', '', 'Sapphire Rapids', 'hle rtm', 'CPU flag fb-clear'], // TSX, and no immunity to its flaw
  ['Sapphire Rapids', '', 'Ice Lake', '', 'CPU flag fbsdp-no'],
  ['Genoa', '', 'Turin', '-rdseed', 'CPU model EPYC-Genoa-v1 (missing: rdseed)'], // old microcode
])('refuses a VM from %s (%s) on %s (%s), which has no %s', (older, had, newer, has, lacks) => {
  expect(unmetCpu(newVmOn(older, 13, had), serverOffer(newer, 13, has))).toBe(lacks);
});

it.each([
  ['its-no', 'Skylake', 'Cascade Lake', 'Sapphire Rapids'],
  ['srso-no', 'Rome', 'Milan', 'Turin'], // without SMT, Rome is immune
  ['tsa-sq-no', 'Rome', 'Genoa', 'Turin'],
  ['tsa-l1-no', 'Rome', 'Genoa', 'Turin'],
])(
  'gives no VM the immunity %s of %s, which %s has lost, but that of %s',
  (flag, old, flawed, later) => {
    expect(unmetCpu(newVmOn(old, 13, flag), serverOffer(flawed, 13))).toBeNull();
    const existing = { ...newVmOn(old, 13, flag), cpuFlags: [`+${flag}`] };
    expect(unmetCpu(existing, serverOffer(flawed, 13))).toBe(`CPU flag ${flag}`);
    expect(newVmOn(later, 13, flag).baseCpuFlags).toContain(`+${flag}`);
  },
);

it.each([
  ['rsba', 'arch-capabilities'],
  ['fb-clear', 'mds-no sbdr-ssdp-no fbsdp-no psdp-no'],
  ['rfds-clear', 'rfds-no'],
  ['verw-clear', 'tsa-sq-no tsa-l1-no'],
])('synthesizes %s only with each of %s', (flag, needed) => {
  const all = needed.split(' ');
  expect(canSynthesize(flag, (it) => all.includes(it))).toBe(true);
  for (const lost of all)
    expect(canSynthesize(flag, (it) => it !== lost && all.includes(it))).toBe(false);
});

it('makes QEMU show a synthetic flag, unless the guest is not to have it', () => {
  const [cpu, host] = [newVmOn('Ice Lake'), serverOffer('Sapphire Rapids', 13).cpu];
  const option = (guest) =>
    cpuOption(guest, 'kvm', { syntheticCpuFlags: flagsToSynthesize(guest, host) });
  expect(option(cpu)).toMatch(/,fb-clear=on,.*,x-force-features=on$/);
  expect(option({ ...cpu, cpuFlags: ['-fb-clear'] })).toMatch(/,fb-clear=off,.*,enforce=on$/);
  expect(option({ cpuModel: 'host', cpuFlags: ['+fb-clear'] })).not.toContain('force');
});

it.each([
  ['Skylake', 'Granite Rapids', '+rsba'],
  ['Ice Lake', 'Sapphire Rapids', '+fb-clear'],
  ['Rome', 'Turin', '+ibpb-brtype'],
])(
  'migrates a running VM from %s to %s and back, and fails it over',
  async (older, newer, flag) => {
    const old = asOfRelease07(serverOffer(older, 13));
    const cluster = await threeHosts([old, old, old]);
    const { manager } = cluster.machine('host-2');
    await cluster.runWeb({ disks });
    const { hardware } = manager.vm('web').spec;
    expect(hardware.baseCpuFlags).toContain(flag);
    for (const host of ['host-2', 'host-3']) offer(cluster, host, serverOffer(newer, 13));
    await cluster.run(2000);
    expect(manager.status().warnings).toEqual([]);
    for (const to of ['host-2', 'host-1']) {
      await cluster.wait(manager.migrations.start('web', { to }));
      await cluster.run(5000);
      expect([cluster.running('web'), manager.vm('web').restart]).toEqual([[to], null]);
    }
    cluster.machine('host-1').crash();
    await cluster.run(8000);
    expect(cluster.running('web')).toEqual([expect.stringMatching(/host-[23]/)]);
    expect(manager.vm('web').spec.hardware).toEqual(hardware);
    cluster.assertSafe();
  },
);
