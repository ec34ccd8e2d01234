// The operating system of a machine, as `cluster update` sees it. Its script restarts the daemon, as the package does,
// and then asks for a reboot.

import type { HostSoftware, ScriptState } from '../../ports/host-software.ts';
import type { Machine } from './machine.ts';
import type { VirtualTime } from './time.ts';

/** From the start of the script to the restart of the daemon, and to its end. */
const scriptMs = { restart: 1000, end: 2500 };
const shutdownMs = 500;
const bootMs = 4000;

/** Returns the port for each daemon of the machine. */
export function virtualSoftware(machine: Machine, time: VirtualTime): () => HostSoftware {
  let script: { readonly run: string; readonly boot: number; state: ScriptState } | null = null;

  function inThisBoot(delayMs: number, action: () => void): void {
    const { boots } = machine;
    time.after(delayMs, () => void (machine.isPowered && machine.boots === boots && action()));
  }

  function runScript(run: string): ScriptState {
    if (script?.state === 'running' && script.boot !== machine.boots) script.state = 'lost';
    if (script?.run === run) return script.state;
    const begun: NonNullable<typeof script> = { run, boot: machine.boots, state: 'running' };
    script = begun;
    inThisBoot(scriptMs.restart, () => machine.restartDaemon());
    inThisBoot(scriptMs.end, () => Object.assign(begun, { state: { status: 0 } }));
    return begun.state;
  }

  function reboot(): void {
    machine.cutPower();
    time.after(bootMs, () => machine.powerOn());
  }

  return () => ({
    bootId: String(machine.boots),
    means: async () => ({ script: null, problem: null, canReboot: true }),
    runScript: async (run) => runScript(run),
    output: async () => '',
    rebootReason: async () => (script?.boot === machine.boots ? 'a new kernel' : null),
    lockedVolumes: async () => [],
    oldGuests: async () => [],
    reboot: async () => inThisBoot(shutdownMs, reboot),
  });
}
