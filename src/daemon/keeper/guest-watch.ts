// The keeper's view of guests while the daemon is silent: a connection to each guard, which reports its guest's exit. See
// docs/internals/protocols/guard.md.

import { connect, type Socket } from 'node:net';
import type { VmId } from '../../model/ids.ts';
import { runFiles } from '../../qemu/run-files.ts';

export class GuestWatch {
  readonly #runDir: string;
  readonly #guards = new Map<VmId, { readonly socket: Socket; hasExited: boolean }>();

  constructor(runDir: string) {
    this.#runDir = runDir;
  }

  watch(vms: readonly VmId[]): void {
    const wanted = new Set(vms);
    for (const [vm, { socket }] of this.#guards) {
      if (wanted.has(vm)) continue;
      this.#guards.delete(vm);
      socket.destroy();
    }
    for (const vm of vms) if (!this.#guards.has(vm)) this.#connect(vm);
  }

  hasExited(vm: VmId): boolean {
    return this.#guards.get(vm)?.hasExited === true;
  }

  #connect(vm: VmId): void {
    const socket = connect(runFiles(this.#runDir, vm).guardSocket);
    const guard = { socket, hasExited: false };
    this.#guards.set(vm, guard);
    let said = '';
    socket.setEncoding('latin1').on('data', (text: string) => {
      said += text;
      guard.hasExited ||= /^exited | state=exit/m.test(said);
    });
    // A guest ends with its guard. Any other failure proves nothing, and the next round connects again.
    socket.on('error', ({ code }: NodeJS.ErrnoException) => {
      guard.hasExited ||= code === 'ENOENT' || code === 'ECONNREFUSED';
    });
    socket.once('close', () => {
      if (!guard.hasExited && this.#guards.get(vm) === guard) this.#guards.delete(vm);
    });
    socket.write('status\n');
  }
}
