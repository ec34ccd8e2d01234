// The options of `vm create` that choose the firmware and the TPM.

import { Option } from '@commander-js/extra-typings';
import { type FirmwareKind, firmwareKinds } from '../../model/vm/firmware.ts';
import { defined, withHome } from '../shell/settings.ts';

export const firmwareOptions = {
  firmware: new Option('--firmware <firmware>', 'firmware; without it, BIOS').choices(
    firmwareKinds,
  ),
  secureBoot: new Option(
    '--secure-boot',
    'start only signed boot loaders; implies --firmware uefi',
  ),
  tpm: new Option('--tpm', 'add a TPM 2.0'),
  efivars: new Option(
    '--efivars <file>',
    "import UEFI variables, such as libvirt's nvram file; implies --firmware uefi",
  ).argParser(withHome),
  tpmState: new Option('--tpm-state <file>', "import swtpm's state; implies --tpm").argParser(
    withHome,
  ),
};

interface FirmwareValues {
  readonly firmware?: FirmwareKind | undefined;
  readonly secureBoot?: true | undefined;
  readonly tpm?: true | undefined;
  readonly efivars?: string | undefined;
  readonly tpmState?: string | undefined;
}

export function firmwareFields({ firmware, secureBoot, tpm, efivars, tpmState }: FirmwareValues) {
  return defined({ firmware, secureBoot, tpm, efivars, tpmState });
}
