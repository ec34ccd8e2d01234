import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { createClock } from '../../../src/platform/clock.ts';
import { bootProblem, cachedProbe } from '../../../src/qemu/accelerator.ts';
import { patiently } from '../patience.ts';
import { tempFolder } from './support.ts';

test('the accelerator is tried out once for each boot of the machine', async () => {
  const file = join(tempFolder(), 'accelerator.json');
  let probes = 0;
  const ask = async (subject = 'qemu') => {
    const found = await cachedProbe(file, subject, async () => {
      probes += 1;
      return 'it stands still';
    });
    expect(found).toMatch(/^it stands still/);
    return probes;
  };
  expect([await ask(), await ask()]).toEqual([1, 1]);
  expect([await ask('other-qemu'), await ask('other-qemu')]).toEqual([2, 2]);
  const kept = JSON.parse(readFileSync(file, 'utf8')) as object;
  writeFileSync(file, JSON.stringify({ ...kept, boot: 'an earlier one' }));
  expect([await ask('other-qemu'), await ask('other-qemu')]).toEqual([3, 3]);
  const last = JSON.parse(readFileSync(file, 'utf8')) as object;
  writeFileSync(file, JSON.stringify({ ...last, foundAtMs: Date.now() - 2 * 3_600_000 }));
  expect([await ask('other-qemu'), await ask('other-qemu')]).toEqual([4, 4]); // it may have failed by chance
  writeFileSync(file, '{"boot');
  expect([await ask('other-qemu'), await ask('other-qemu')]).toEqual([5, 5]);
});

test('guests that run do not wait for another try', async () => {
  const file = join(tempFolder(), 'accelerator.json');
  await cachedProbe(file, 'qemu', async () => 'it stands still');
  const kept = JSON.parse(readFileSync(file, 'utf8')) as object;
  writeFileSync(file, JSON.stringify({ ...kept, foundAtMs: Date.now() - 2 * 3_600_000 }));
  let found: (problem: string | null) => void = () => {};
  const probe = () => new Promise<string | null>((resolve) => (found = resolve));
  expect(await cachedProbe(file, 'qemu', probe, async () => true)).toBe('it stands still');
  found(null);
  await vi.waitFor(
    () => expect(JSON.parse(readFileSync(file, 'utf8'))).toMatchObject({ problem: null }),
    patiently,
  );
  expect(await cachedProbe(file, 'qemu', async () => 'asked again')).toBe(null);
});

test('an answer that can not be kept, as on a full device, keeps no daemon from its start', async () => {
  const file = join(tempFolder(), 'missing', 'accelerator.json');
  expect(await cachedProbe(file, 'qemu', async () => null)).toBe(null);
  expect(await cachedProbe(file, 'qemu', async () => 'it stands still')).toBe('it stands still');
});

test('a temporary folder that cannot be used does not keep the test guest from being tried', async () => {
  vi.stubEnv('TMPDIR', join(tempFolder(), 'missing'));
  const options = { qemu: '/nonexistent/qemu', kernel: null, clock: createClock() };
  expect(await bootProblem('kvm', options)).toContain('/nonexistent/qemu');
  vi.unstubAllEnvs();
});
