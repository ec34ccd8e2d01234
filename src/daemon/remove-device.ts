// Deletes a data device from this host's configuration file. The file's comments stay. So does its line in /etc/fstab,
// because the drive may hold more than the device.

import { isSeq } from 'yaml';
import { editableDocument } from '../yaml/documents.ts';
import { parseConfig } from './config.ts';
import { readConfigText, whileConfigLocked, writeConfig } from './config-change.ts';
import { listed } from './drives/mount-tables.ts';

/** Does nothing if the file no longer lists the path. */
export function removeFromConfig(configFile: string, path: string): Promise<void> {
  return whileConfigLocked(configFile, async () => {
    const before = await readConfigText(configFile);
    const index = parseConfig(before, configFile).devices.findIndex((one) => one.path === path);
    if (index === -1) return;
    const document = editableDocument(before);
    document.deleteIn(['devices', index]);
    const left = document.get('devices');
    if (isSeq(left) && left.items.length === 0) document.delete('devices');
    const text = document.toString();
    parseConfig(text, configFile);
    await writeConfig(configFile, text);
  });
}

/** The source and the mount point of the line that mounts the device. Null if there is none, or the host's other folders need it. */
export async function spareFstabLine(
  configFile: string,
  path: string,
  root = '/',
): Promise<string | null> {
  const { dataDir, devices } = parseConfig(await readConfigText(configFile), configFile);
  const line = (await listed(root)).findLast(({ target }) => target === path);
  const others = [dataDir, ...devices.flatMap((one) => (one.path === path ? [] : one.path))];
  if (line === undefined || others.some((folder) => `${folder}/`.startsWith(`${path}/`)))
    return null;
  return `${line.source} ${line.target}`;
}
