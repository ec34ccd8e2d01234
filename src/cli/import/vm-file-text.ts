// Writes an imported VM as a VM file, for `--dry-run`.

import { withFileLimits } from '../../export/vm-file.ts';
import { formatSize } from '../../model/quantities.ts';
import { yamlText } from '../../yaml/yaml-text.ts';
import type { VmSource } from '../images/import.ts';
import { defined } from '../shell/settings.ts';
import type { DiskSource } from '../values/disk-argument.ts';
import type { ForeignSource } from './source.ts';

export function vmFileOf(vm: VmSource, { unpacked }: ForeignSource): object {
  const {
    name,
    memoryBytes,
    allowDegraded: _,
    disks,
    nics = [],
    cdrom,
    cdrom2,
    efivars,
    tpmState,
    ...rest
  } = vm;
  const lasting = (path: string | undefined): string | undefined =>
    unpacked.get(path ?? '') ?? path;
  const diskOf = ({ from, sizeBytes, ...disk }: DiskSource): object => ({
    ...defined({
      from: lasting(from?.file),
      format: from?.format,
      backingFiles: from?.backingFiles?.map(lasting),
      backingFormats: from?.backingFormats,
    }),
    ...(sizeBytes === undefined ? {} : { size: formatSize(sizeBytes) }),
    ...withFileLimits(disk),
  });
  return {
    name,
    memory: formatSize(memoryBytes),
    ...rest,
    ...defined({ efivars, tpmState, cdrom: lasting(cdrom), cdrom2: lasting(cdrom2) }),
    disks: disks.map(diskOf),
    ...(nics.length === 0 ? {} : { nics }),
  };
}

/** The list of what was left out, for people. */
export function omissionLines({ omissions, unusedMappings }: ForeignSource): string[] {
  const listed = (essential: boolean, title: string): string[] => {
    const lines = omissions
      .filter((one) => one.essential === essential)
      .map(({ item, reason }) => `  ${item}: ${reason}`);
    return lines.length === 0 ? [] : [title, ...lines];
  };
  return [
    ...listed(true, 'warning: these are not imported, and the guest may need them:'),
    ...listed(false, 'Left out or replaced:'),
    ...unusedMappings.map((key) => `warning: the mapping of ${JSON.stringify(key)} was not used.`),
  ];
}

export function vmFileText(file: object, source: ForeignSource): string {
  const steps = [
    ...([...source.unpacked.values()].some((name) => !name.startsWith('/'))
      ? ['unpack the OVA beside this file (tar xf)']
      : []),
    ...source.files.filter(({ gzip }) => gzip).map(({ path }) => `decompress ${path} (gunzip)`),
  ];
  const first =
    steps.length === 0 ? [] : [`Before \`holdfast vm create -f\`, ${steps.join(', and ')}.`];
  return (
    [...first, ...omissionLines(source)].map((line) => `# ${line}\n`).join('') + yamlText(file)
  );
}
