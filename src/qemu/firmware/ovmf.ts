// The files of each build of OVMF, where Debian and Ubuntu install them. Debian 13 has no 2 MiB builds.

import { existsSync } from 'node:fs';
import type { UefiBuild } from '../../model/vm/firmware.ts';

const ovmf = (code: string, template: string) => ({
  code: `/usr/share/OVMF/OVMF_CODE${code}.fd`,
  template: `/usr/share/OVMF/OVMF_VARS${template}.fd`,
});

export const ovmfFiles: Readonly<Record<UefiBuild, ReturnType<typeof ovmf>>> = {
  uefi: ovmf('_4M', '_4M'),
  'uefi-secure-boot': ovmf('_4M.secboot', '_4M.ms'),
  'uefi-2m': ovmf('', ''),
  'uefi-2m-secure-boot': ovmf('.secboot', '.ms'),
};

export function missingFiles(build: UefiBuild): string[] {
  return Object.values(ovmfFiles[build]).filter((path) => !existsSync(path));
}
