// Deletes a data device from this host's configuration file. The file's comments stay.

import { isSeq } from 'yaml';
import { editableDocument } from '../yaml/documents.ts';
import { parseConfig } from './config.ts';
import { readConfigText, whileConfigLocked, writeConfig } from './config-change.ts';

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
