// The built-in test guest, from `guest/`. It writes a counter to its disk, so that a VM without an operating system has
// something to run and data to lose.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { locate } from '../../daemon/artifacts/artifacts.ts';
import type { OptionalSettings } from '../../daemon/cluster-init.ts';
import { HoldfastError } from '../../model/errors.ts';
import { testKernelLine } from '../../model/vm/test-kernel-line.ts';
import { prepareMachine } from './first-use.ts';
import type { Io } from './io.ts';

export const builtInGuest = 'counter';

/** Builds the guest for a new host, unless it exists. A host works without it, so a failure is only a warning. */
export async function buildBuiltInGuest(io: Io): Promise<void> {
  try {
    await prepareMachine(io, 'The built-in guest', [], ['guest']);
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    io.err(`${`warning: ${error.message} ${error.hint}`.trim()}\n`);
  }
}

/** The configuration that registers the guest on a new host; empty if the guest has not been built. */
export function builtInGuestSettings(): OptionalSettings {
  let folder: string;
  try {
    ({ folder } = locate('guest'));
  } catch (error) {
    if (error instanceof HoldfastError) return {};
    throw error;
  }
  const kernel = join(folder, 'vmlinuz');
  const initrd = join(folder, 'initrd');
  if (!existsSync(kernel) || !existsSync(initrd)) return {};
  return { hypervisor: { images: { [builtInGuest]: { kernel, initrd, append: testKernelLine } } } };
}
