// Warnings about disks with blocks that no replica can read.

import {
  type UnreadableDisk,
  unreadableFix,
  unreadableText,
} from '../../model/text/unreadable-text.ts';
import type { Warning } from '../../model/warnings.ts';
import { maxVmsPerCode } from './vms.ts';

/** The disks are named `VM/DISK`. */
export function unreadableWarnings(disks: readonly UnreadableDisk[]): Warning[] {
  const warning = (some: readonly UnreadableDisk[], details: string): Warning => ({
    code: 'disk-unreadable',
    text: `Data is lost: ${unreadableText(some)}`,
    fix: `${unreadableFix} ${details}`,
  });
  if (disks.length > maxVmsPerCode)
    return [warning(disks, '`holdfast object list --problems` shows all disks.')];
  return disks.map((one) => warning([one], `\`holdfast object show ${one.disk}\` lists them.`));
}
