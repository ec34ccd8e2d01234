// The built-in test guest (`guest/`, built by `make guest` into `build/guest`). It writes a counter to its disk, so
// that a VM without an operating system has something to run and data to lose.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { OptionalSettings } from '../../daemon/cluster-init.ts';
import { testKernelLine } from '../../model/vm/test-kernel-line.ts';

export const builtInGuest = 'counter';

const folder = fileURLToPath(new URL('../../../build/guest/', import.meta.url));

/** The configuration that registers the guest on a new host; empty if the guest has not been built. */
export function builtInGuestSettings(): OptionalSettings {
  const kernel = join(folder, 'vmlinuz');
  const initrd = join(folder, 'initrd');
  if (!existsSync(kernel) || !existsSync(initrd)) return {};
  return { hypervisor: { images: { [builtInGuest]: { kernel, initrd, append: testKernelLine } } } };
}
