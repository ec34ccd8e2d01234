// Runs a script with nft(8). The script is a file in memory: nft cannot open the socket that Node makes a child's input,
// it would run half a script from a pipe whose writer dies, and a device may be full.

import { closeSync, readlinkSync, writeFileSync } from 'node:fs';
import koffi from 'koffi';
import { runTool } from '../../../platform/tool.ts';

const memfdCreate = koffi.load('libc.so.6').func('int memfd_create(const char *name, uint flags)');
const MFD_CLOEXEC = 1;

/** It grows with the script: a daemon that takes a table over writes the rules of all guests at once. */
const timeLimit = { leastMs: 30_000, perLineMs: 2 };
const maxComplaintLength = 200;

export async function nft(options: readonly string[], script: readonly string[]): Promise<string> {
  const fd = memfdCreate('nft', MFD_CLOEXEC) as number;
  if (fd < 0)
    throw new Error(`nft failed: there is no room for its script (error ${koffi.errno()})`);
  try {
    writeFileSync(fd, `${script.join('\n')}\n`);
    const path = `/proc/${readlinkSync('/proc/self')}/fd/${fd}`;
    const timeoutMs = timeLimit.leastMs + script.length * timeLimit.perLineMs;
    return await runTool('nft', [...options, '--file', path], { timeoutMs });
  } catch (error) {
    // It repeats its complaint for each line of the script.
    throw new Error((error as Error).message.slice(0, maxComplaintLength), { cause: error });
  } finally {
    closeSync(fd);
  }
}
