// The firmware and the TPM of a libvirt domain, and where libvirt keeps their state.

import { type Content, type ForeignVm, keyword, type Omissions } from '../foreign-vm.ts';
import type { XmlNode } from '../xml.ts';

type Firmware = Pick<ForeignVm, 'uefi' | 'secureBoot' | 'uefiVariables' | 'tpm' | 'tpmState'>;

export function readFirmware(domain: XmlNode, isWindows: boolean, omissions: Omissions): Firmware {
  const loader = domain.value('os/loader');
  const uefi =
    keyword('<os firmware>', domain.value('os@firmware'), ['bios', 'efi']) === 'efi' ||
    domain.value('os/loader@type') === 'pflash' ||
    /ovmf|edk2/i.test(loader ?? '');
  if (!uefi && loader !== undefined) omissions.add(`firmware ${loader}`, 'replaced by SeaBIOS');
  return {
    uefi,
    secureBoot: uefi && hasSecureBoot(domain, isWindows),
    uefiVariables: uefi ? variablesOf(domain) : undefined,
    ...tpmOf(domain, omissions),
  };
}

/** Firmware that is capable of secure boot enforces it only with enrolled keys. */
function hasSecureBoot(domain: XmlNode, isWindows: boolean): boolean {
  const features = domain.all('os/firmware/feature');
  const feature = (name: string): string | undefined =>
    features.find((one) => one.attribute('name') === name)?.attribute('enabled');
  const stated = [
    feature('secure-boot'),
    feature('enrolled-keys'),
    domain.value('os/loader@secure'),
  ];
  if (stated.includes('no')) return false;
  const template = domain.value('os/nvram@template');
  if (template !== undefined) return /\.ms\.|secboot|-ms-/.test(template);
  if (stated.includes('yes')) return true;
  // libvirt chooses at the first start. Windows expects secure boot, and starts with it in any case.
  return isWindows && domain.value('os/loader') === undefined;
}

function variablesOf(domain: XmlNode): Content {
  const named = domain.value('os/nvram') ?? domain.value('os/nvram/source@file');
  const path = named ?? `/var/lib/libvirt/qemu/nvram/${domain.value('name')}_VARS.fd`;
  const format = domain.value('os/nvram@format') ?? 'raw';
  return {
    label: 'nvram',
    location: { kind: 'path', path },
    format,
    isImplied: named === undefined,
  };
}

function tpmOf(domain: XmlNode, omissions: Omissions): Pick<Firmware, 'tpm' | 'tpmState'> {
  const backend = domain.one('devices/tpm/backend');
  if (backend === undefined) return { tpm: false };
  const fresh = (item: string): Pick<Firmware, 'tpm'> => {
    omissions.addEssential(item, 'replaced by an empty TPM 2.0, which cannot unseal its keys');
    return { tpm: true };
  };
  if (backend.attribute('type') !== 'emulator') return fresh("the host's TPM");
  if (backend.attribute('version') === '1.2') return fresh('TPM 1.2');
  if (backend.one('encryption') !== undefined) return fresh('encrypted TPM state');
  const named = backend.value('source@path');
  const folder = named ?? `/var/lib/libvirt/swtpm/${domain.value('uuid')}/tpm2`;
  const path = backend.value('source@type') === 'file' ? folder : `${folder}/tpm2-00.permall`;
  const location = { kind: 'path', path } as const;
  return {
    tpm: true,
    tpmState: { label: 'tpm', location, format: 'raw', isImplied: named === undefined },
  };
}
