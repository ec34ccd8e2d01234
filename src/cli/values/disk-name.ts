// A disk as a command's argument: `VM/DISK`.

import { UsageError } from '../shell/failure.ts';

export function parseDiskName(name: string): { readonly vm: string; readonly disk: string } {
  const slash = name.indexOf('/');
  if (slash < 1) throw new UsageError(`Expected VM/DISK, such as web/disk0, found "${name}".`);
  return { vm: name.slice(0, slash), disk: name.slice(slash + 1) };
}
