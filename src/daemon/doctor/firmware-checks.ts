// Checks what guests with UEFI or a TPM need of the machine.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { uefiBuilds } from '../../model/vm/firmware.ts';
import { installedFirmware } from '../../qemu/devices/firmware.ts';
import { missingFiles } from '../../qemu/firmware/ovmf.ts';
import { certificateFolder, secureBootTemplate } from '../../qemu/firmware/secure-boot.ts';
import { jailProblem } from '../../qemu/jail/jailer.ts';
import { type Jail, tpmProblem } from '../../qemu/tpm-probe.ts';
import { locate } from '../artifacts/artifacts.ts';
import { jailSettings } from '../jail-settings.ts';
import { type Finding, findingsOf, installFix, type Subject } from './finding.ts';

const { ok, warning } = findingsOf('qemu');
const swtpmProfile = '/etc/apparmor.d/usr.bin.swtpm';

export async function checkFirmware(): Promise<Finding[]> {
  const missing = [...missingFiles('uefi'), ...missingFiles('uefi-secure-boot')];
  if (missing.length > 0) {
    const what = missingFiles('uefi').length > 0 ? 'UEFI' : 'secure boot';
    return [
      warning(
        `There is no ${missing[0]}; VMs with ${what} cannot run here`,
        installFix('OVMF'),
        'no-ovmf',
      ),
    ];
  }
  const hasAll = uefiBuilds.every((build) => missingFiles(build).length === 0);
  const limit = hasAll ? '' : ', but not its 2 MiB build, which some imported VMs need';
  return [ok(`OVMF is installed, for UEFI and secure boot${limit}`), await checkCertificates()];
}

async function checkCertificates(): Promise<Finding> {
  const { missing } = await secureBootTemplate();
  if (missing.length === 0)
    return ok("Secure boot in new VMs trusts Microsoft's 2023 certificates");
  return warning(
    `Secure boot in new VMs lacks ${missing.join(', ')}; recent boot loaders may be refused`,
    `Copy these certificates into ${certificateFolder}, or on Debian 13 run \`apt-get install python3-virt-firmware\`.`,
    'no-2023-certificates',
  );
}

export async function checkTpm(subject: Subject): Promise<Finding> {
  if (!installedFirmware().hasTpm) {
    return warning(
      'swtpm is not installed; VMs with a TPM cannot run here',
      installFix('swtpm'),
      'no-swtpm',
    );
  }
  const problem = await tpmProblem(await usableJail(subject).catch(() => null));
  if (problem === null) return ok('swtpm starts, for TPMs');
  const fix = existsSync(swtpmProfile)
    ? `If \`dmesg\` shows that AppArmor denies it, add Holdfast's rules to ${swtpmProfile}: run \`dpkg-reconfigure holdfast\`, or see "Installation in detail" in the manual.`
    : 'Run `apt-get install --reinstall swtpm libtpms0`.';
  return warning(
    `swtpm does not start, so VMs with a TPM cannot run here: ${problem}`,
    fix,
    'swtpm-fails',
  );
}

/** Rejects if the guard is not built yet. */
async function usableJail({ config }: Subject): Promise<Jail | null> {
  const guardPath = join(locate('guard').folder, 'guard');
  const settings = config === null ? {} : jailSettings(config);
  return (await jailProblem(guardPath, settings)) === null ? { guardPath, settings } : null;
}
