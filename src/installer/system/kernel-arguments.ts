// Hands the arguments of the installer's kernel on to the host. On their way back to a kernel they pass through a shell script
// and GRUB's script, and must be quoted for both.

import { readFile } from 'node:fs/promises';
import { join } from 'shlex';
import { put } from './settings.ts';

/** As with Debian's installer, the host keeps what follows `---`. */
export function keptArguments(commandLine: string): string[] {
  const [, line = ''] = / --- (.*)/.exec(commandLine) ?? [];
  // GRUB has put a backslash before each quote and backslash. To the kernel, double quotes keep spaces in an argument.
  const words = line.replace(/\\(["'\\])/g, '$1').match(/(?:"[^"]*"?|[^\s"])+/g) ?? [];
  return words.map((word) => word.replaceAll('"', ''));
}

/** A line of a file in /etc/default/grub.d. */
export function grubSetting(words: readonly string[]): string {
  const forShell = join(words).replace(/["$`\\]/g, '\\$&');
  return `GRUB_CMDLINE_LINUX="$GRUB_CMDLINE_LINUX ${forShell}"`;
}

/** A serial port that the machine lacks is left out. */
export async function keepKernelArguments(root: string): Promise<void> {
  const kept: string[] = [];
  for (const word of keptArguments(await readFile('/proc/cmdline', 'utf8'))) {
    const [, port] = /^console=(ttyS\d+)/.exec(word) ?? [];
    const type = port && (await readFile(`/sys/class/tty/${port}/type`, 'utf8').catch(() => '0'));
    if (type?.trim() !== '0') kept.push(word);
  }
  await put(root, '/etc/default/grub.d/installer.cfg', [grubSetting(kept)]);
}
