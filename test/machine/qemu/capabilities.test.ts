// What a host with QEMU offers, and that a restarted daemon need not ask QEMU again.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createQemuDriver } from '../../../src/qemu/driver.ts';
import { clock, log, logged } from '../../support/guests.ts';
import { tempFolder } from './support.ts';

/** A QEMU that counts its starts, and in which KVM does not work. */
function countingQemu() {
  const path = join(tempFolder(), 'qemu');
  const install = () => {
    const script = `#!/bin/sh
      case "$*" in *'-accel kvm'*) echo 'KVM is broken' >&2; exit 1 ;; esac
      printf x >>"$0.starts"; exec qemu-system-x86_64 "$@"`;
    writeFileSync(path, script, { mode: 0o755 });
  };
  install();
  return { path, install, starts: () => readFileSync(`${path}.starts`, 'utf8').length };
}

async function capabilitiesOf(options) {
  const base = { host: 'host-1', runDir: tempFolder(), guardPath: '', clock, log, bootImages: {} };
  return (await createQemuDriver({ ...base, ...options })).capabilities();
}

test('machine types and CPU models are cached until QEMU is replaced', async () => {
  const qemu = countingQemu();
  const options = { runDir: tempFolder(), qemuPath: qemu.path, accelerator: 'tcg' };
  const first = await capabilitiesOf(options);
  expect(first.machineTypes).toContain('pc-q35-7.2');
  expect(first.cpuModels).toContain('x86-64-v2-AES');
  expect(first.fallbackReason).toBeUndefined();
  expect(await capabilitiesOf(options)).toEqual(first);
  expect(qemu.starts()).toBe(1);
  qemu.install();
  await capabilitiesOf(options);
  expect(qemu.starts()).toBe(2);
});

test('a host that falls back to emulation says why', async () => {
  expect(await capabilitiesOf({ qemuPath: countingQemu().path })).toMatchObject({
    accelerator: 'tcg',
    fallbackReason: expect.stringMatching(/KVM is broken|\/dev\/kvm/),
  });
});

test('an error that QEMU prints in pieces is logged whole', async () => {
  const qemuPath = join(tempFolder(), 'qemu');
  const script = '#!/bin/sh\nprintf "no such " >&2; sleep 0.1; echo library >&2; exit 1';
  writeFileSync(qemuPath, script, { mode: 0o755 });
  await capabilitiesOf({ qemuPath, accelerator: 'tcg' });
  expect(logged.join()).toContain('CPU models are unknown: no such library');
});

test('a host without QEMU offers no machine type, and logs that', async () => {
  const options = { qemuPath: '/nonexistent/qemu', accelerator: 'tcg' };
  expect(await capabilitiesOf(options)).toMatchObject({ machineTypes: [], cpuModels: [] });
  expect(logged.join()).toMatch(/machine types and CPU models are unknown: .*nonexistent/);
});
