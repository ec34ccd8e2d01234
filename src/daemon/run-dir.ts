// Chooses the run directory. Running guests are found by their socket paths: a daemon that looked in another directory
// would find none, and would release their locks while they run. So the previous directory stays in use while guests
// run in it, whatever the configuration says.

import type { Log } from '../ports/log.ts';
import type { SmallFile } from '../ports/small-file.ts';
import { vmsWithProcesses } from '../qemu/processes.ts';

/** Returns the folder to use. `kept` has the folder of the previous daemon; `former` is the folder of daemons that did
 * not keep theirs. */
export async function runDirInUse(
  configured: string,
  kept: SmallFile,
  former: string,
  log: Log,
): Promise<string> {
  const before = (await kept.read()) ?? former;
  if (before === configured) return configured;
  if ((await vmsWithProcesses(before)).size > 0) {
    const text = `guests still have their sockets in ${before}; the new runDir applies once the daemon starts with no guest running`;
    log.warn(text, { configured });
    return before;
  }
  await kept.write(configured).catch((error: unknown) => {
    log.warn('cannot record the runDir; do not change it while guests run', {
      error: String(error),
    });
  });
  return configured;
}
