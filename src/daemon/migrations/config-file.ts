// Rewrites what a host's configuration file has from an older release: the former keys of two timings, and paths below a
// folder `~`. Every line keeps its number and its comment, and the last release reads the result too.

import type { Log } from '../../ports/log.ts';
import { withCurrentKeys } from '../config.ts';
import { readConfigText, whileConfigLocked, writeConfig } from '../config-change.ts';

/** Never rejects, because `readConfig` also understands the old text. A file that is up to date is not written. */
export async function rewriteConfig(file: string, log: Log): Promise<void> {
  try {
    const text = await readConfigText(file);
    if (withCurrentKeys(text, file) === text) return;
    await whileConfigLocked(file, async () => {
      await writeConfig(file, withCurrentKeys(await readConfigText(file), file));
    });
    log.info(`replaced the former keys and paths in ${file}`);
  } catch (error) {
    log.warn(`cannot replace the former keys and paths in ${file}`, { error: String(error) });
  }
}
