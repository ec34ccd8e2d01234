// What a plan cannot check, because the export lacks a sheet or a column.

import { append } from '../../model/primitives/multimap.ts';
import { type Column, type SheetName, titles } from './columns.ts';
import type { Export } from './exports.ts';

/** Any one of the columns is enough. */
const evidence: readonly (readonly [what: string, SheetName, Column, ...Column[]])[] = [
  ['which VMs are off', 'vInfo', 'power'],
  ['templates', 'vInfo', 'template'],
  ['SRM placeholders', 'vInfo', 'placeholder'],
  ['Fault Tolerance', 'vInfo', 'ftState'],
  ['UEFI', 'vInfo', 'firmware'],
  ["the guests' drivers", 'vInfo', 'configuredOs', 'reportedOs'],
  ['duplicate UUIDs', 'vInfo', 'smbiosUuid', 'uuid'],
  ['encryption', 'vInfo', 'encrypted'],
  ['virtual TPMs', 'vInfo', 'tpm'],
  ['PCI devices', 'vInfo', 'passthrough'],
  ['the size of each disk', 'vDisk', 'capacity'],
  ['raw device mappings', 'vDisk', 'raw'],
  ['multi-writer disks', 'vDisk', 'sharing'],
  ['shared SCSI buses', 'vDisk', 'sharedBus'],
  ['disk modes', 'vDisk', 'mode'],
  ["the disks' datastores", 'vDisk', 'path'],
  ['duplicate MAC addresses', 'vNetwork', 'mac'],
  ['SR-IOV', 'vNetwork', 'adapter'],
  ['snapshots', 'vSnapshot', 'vm'],
  ['USB devices', 'vUSB', 'vm'],
  ['vSAN and vVols', 'vDatastore', 'type'],
];

/** One line for each sheet. A column that was emptied, as for anonymity, is as good as none. */
export function gapsOf(source: Export): string[] {
  const lacking = new Map<SheetName, { what: string; title: string }[]>();
  for (const [what, name, ...columns] of evidence) {
    const rows = source[name]?.rows;
    if (rows?.length === 0 || rows?.some((row) => columns.some((it) => row.text(it) !== '')))
      continue;
    append(lacking, name, { what, title: `"${titles[columns[0]][0]}"` });
  }
  return [...lacking].map(([name, all]) => {
    const cause = source[name]
      ? `${name} lacks ${all.map((it) => it.title).join(', ')}`
      : `no usable sheet ${name}`;
    return `${all.map((it) => it.what).join(', ')}: ${cause}`;
  });
}
