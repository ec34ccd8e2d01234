// Creates and removes the files that disks move to. A child process does it, because shared storage can hang.

import { dirname } from 'node:path';
import { HoldfastError } from '../../model/errors.ts';
import { runTool } from '../../platform/tool.ts';
import type { TargetFiles } from '../../ports/hypervisor/block-copy.ts';

// A hard link never replaces a file, also on NFS.
const create = 'umask 077 && truncate -s "$3" "$2" && ln -T "$2" "$1" && sync "$2" "$4"';
// A missing folder may be storage that is not mounted on this host.
const remove = 'cd "$3" && if [ "$1" -ef "$2" ]; then rm "$1"; fi && rm -f "$2"';

async function run(what: string, script: string, values: readonly string[]): Promise<void> {
  await runTool('sh', ['-c', script, 'sh', ...values]).catch((error: Error) => {
    const why = error.message.split(': ').at(-1)?.trim();
    throw new HoldfastError('path-unusable', `Cannot ${what}: ${why}`, { cause: error, hint: '' });
  });
}

export const targetFiles: TargetFiles = {
  create: (path, draft, sizeBytes) =>
    run(`create ${path}`, create, [path, draft, String(sizeBytes), dirname(path)]),
  remove: (path, draft) => run(`remove ${draft}`, remove, [path ?? '', draft, dirname(draft)]),
};
