// Runs the guard of the cluster address (native/launcher/address.c): one process for as long as this host holds it.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { PassThrough, pipeline } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { AddressGuard, InterfaceAddress } from '../../ports/floating-address.ts';

/** The lifetime that the guard gives the address, the second that the kernel may be late, and a margin. */
const expiryMs = 3500;

/** The guard probes the address, and adds it when it gets its first deadline. */
export function startAddressGuard(
  guardPath: Promise<string>,
  { device, address }: InterfaceAddress,
  onHeld: () => void = () => {},
): AddressGuard {
  const deadlines = new PassThrough();

  async function run(path: string): Promise<string | null> {
    // In its own session, so that a signal which stops the daemon's process group does not stop it.
    const child = spawn(path, ['--address', device, ...address.split('/')], { detached: true });
    await once(child, 'spawn');
    let output = '';
    const read = (chunk: Buffer): void => {
      output += chunk;
      if (output === 'held\n') onHeld();
    };
    child.stdout.on('data', read);
    child.stderr.on('data', read);
    pipeline(deadlines, child.stdin, () => {});
    const [status, signal] = await once(child, 'close');
    if (status === 0) return null;
    if (signal === null && !output.startsWith('held')) return output.trim().replace(/^guard: /, '');
    await sleep(expiryMs);
    return `its guard has ended with ${signal ?? `status ${status}`}`;
  }

  return {
    extend(deadlineMs) {
      const { buffer } = BigInt64Array.of(BigInt(Math.floor(deadlineMs)));
      if (deadlines.writable) deadlines.write(Buffer.from(buffer));
    },
    release: () => void deadlines.end(),
    ended: guardPath.then(run).catch((error: Error) => `its guard cannot start: ${error.message}`),
  };
}
