// A Debian guest with secure boot and a TPM, on real daemons: its firmware's state follows it through a restart of the
// daemon, a live migration and the death of its host.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { run } from '../../src/lab/program.ts';
import { bridgedLab } from './support/bridged-lab.ts';
import {
  address,
  image,
  MINUTE_MS,
  patiently,
  showConsolesOnFailure,
  sshCommand,
} from './support/debian-guest.ts';

/** The sealed key stays in the TPM, under this handle. Nothing of it is on the disk. */
const seal = (handle: number, secret: string): string => `set -e; cd /run
  tpm2_createprimary -Q -G ecc -c parent
  printf ${secret} | tpm2_create -Q -C parent -i - -c sealed
  tpm2_evictcontrol -Q -c sealed ${handle}`;
const unseal = (handle: number): string => `tpm2_unseal -c ${handle}`;
const [first, second] = [0x8100_0010, 0x8100_0011];

/** An entry for systemd-boot, which is not signed. */
const addEntry = (number: string, label: string): string =>
  `efibootmgr -q -c -b ${number} -d /dev/vda -L ${label} -l /EFI/systemd/systemd-bootx64.efi`;

test('a UEFI guest keeps its boot variables and its sealed keys, and starts no unsigned boot loader', {
  timeout: 30 * MINUTE_MS,
}, async ({ signal, onTestFinished }) => {
  expect(existsSync(image), 'run `make debian-image` first').toBe(true);
  const lab = await bridgedLab(signal);
  const { folder, cluster } = lab;
  const show = async (via) =>
    JSON.parse(await lab.holdfast(via, '--output', 'json', 'vm', 'show', 'safe'));
  const asRoot = (script) =>
    lab.onClient(...sshCommand(folder, 'accept-new', `sudo sh -c '${script}'`));
  const bootId = () => asRoot('cat /proc/sys/kernel/random/boot_id');

  const [any] = cluster.hosts;
  await run(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', join(folder, 'key')]);
  await lab.holdfast(
    any,
    ...['vm', 'create', 'safe', '--memory', '512MiB', '--secure-boot', '--tpm'],
    ...['--disk', `from=${image}`, '--nic', 'bridge=br0'],
    ...['--ssh-key', join(folder, 'key.pub'), '--ip', `${address}/24`],
  );
  onTestFinished(showConsolesOnFailure(lab, (await show(any)).id));
  await lab.holdfast(any, 'vm', 'start', 'safe');
  await expect.poll(() => asRoot('hostname'), patiently).toBe('safe\n');
  expect(await asRoot('dmesg')).toContain('Secure boot enabled');
  expect(await asRoot('lsblk -dno NAME -e 11')).toBe('vda\n');
  const firstBoot = await bootId();

  // The next daemon adopts the guest, and both the firmware and the TPM reconnect. On a busy machine the restart
  // outlasts the usual lease, and HA would start the VM on another host.
  const survivor = cluster.host((await show(any)).host);
  await lab.holdfast(survivor, 'host', 'prepare-restart');
  await survivor.endDaemon();
  survivor.startDaemon((why) => lab.daemonExits.push(why));
  await expect.poll(() => show(survivor), patiently).toMatchObject({ power: 'running' });
  expect((await show(survivor)).host).toBe(survivor.name);
  expect(await bootId()).toBe(firstBoot);
  await asRoot(`${addEntry('0A01', 'before')}; ${seal(first, 'alpha')}`);

  const victim = cluster.hosts.find((host) => host !== survivor);
  const pcrs = await asRoot('tpm2_pcrread sha256:0,7');
  await lab.holdfast(survivor, 'vm', 'migrate', 'safe', '--to', victim.name);
  expect(await asRoot(unseal(first))).toBe('alpha');
  expect(await asRoot('tpm2_pcrread sha256:0,7')).toBe(pcrs);
  expect(await asRoot('efibootmgr')).toContain('Boot0A01* before');
  expect(await bootId()).toBe(firstBoot);

  // The host dies right after the changes.
  await asRoot(`${addEntry('0A02', 'after')}; efibootmgr -q -n 0A02; ${seal(second, 'beta')}`);
  await victim.crash();
  await expect.poll(() => asRoot(unseal(second)), patiently).toBe('beta');
  expect(await bootId()).not.toBe(firstBoot);
  expect(await asRoot(unseal(first))).toBe('alpha');
  expect(await asRoot('efibootmgr')).toMatch(/Boot0A01\* before.*Boot0A02\* after/s);

  // The firmware has tried the entry that was to boot next, and has refused it.
  const log = await lab.holdfast(survivor, 'vm', 'logs', 'safe');
  expect(log).toMatch(/failed to load Boot0A02 "after".*: (Access Denied|Security Violation)/);
  expect(lab.daemonExits).toEqual([]);
});
