// The software of the host's machine, for `cluster update`: its update script, what runs old code, and the reboot.

import type { VmId } from '../model/ids.ts';

export interface UpdateMeans {
  /** The path of the host's own script; null: the distribution's upgrade. */
  readonly script: string | null;
  /** Why no script can run; null if one can. */
  readonly problem: string | null;
  readonly canReboot: boolean;
}

/** `lost`: it has ended without an exit status. */
export type ScriptState = 'running' | 'lost' | { readonly status: number };

export interface HostSoftware {
  /** It changes with each boot of the machine. */
  readonly bootId: string;
  means(): Promise<UpdateMeans>;
  /** Starts the script, unless it was started under this name. It outlives the daemon, and only one runs at a time. */
  runScript(run: string): Promise<ScriptState>;
  /** The end of the last script's output. */
  output(): Promise<string>;
  /** Why only a reboot puts the installed software into use; null if it is in use. */
  rebootReason(): Promise<string | null>;
  /** The encrypted volumes that the boot should have opened, and has not. */
  lockedVolumes(): Promise<readonly string[]>;
  /** The guests whose programs or libraries have been replaced since their start. */
  oldGuests(): Promise<readonly VmId[]>;
  /** Resolves when the operating system has accepted the request. */
  reboot(): Promise<void>;
}
