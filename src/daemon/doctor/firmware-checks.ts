// Checks what guests with UEFI or a TPM need of the machine.

import { installedFirmware } from '../../qemu/devices/firmware.ts';
import { type Finding, findingsOf, installFix } from './finding.ts';

export function checkFirmware({ firmwares, hasTpm } = installedFirmware()): Finding[] {
  const { ok, warning } = findingsOf('qemu');
  const hasUefi = firmwares.includes('uefi') && firmwares.includes('uefi-secure-boot');
  return [
    hasUefi
      ? ok('OVMF is installed, for UEFI and secure boot')
      : warning('OVMF is not installed; VMs with UEFI cannot run here', installFix('OVMF')),
    hasTpm
      ? ok('swtpm is installed, for TPMs')
      : warning('swtpm is not installed; VMs with a TPM cannot run here', installFix('swtpm')),
  ];
}
