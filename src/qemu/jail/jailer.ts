// Decides whether this host jails its guests, and says so. Guests run as the daemon's user only if that is configured
// or a privilege is missing, never because a check has failed by chance.

import { existsSync } from 'node:fs';
import type { VmId } from '../../model/ids.ts';
import { runTool } from '../../platform/tool.ts';
import type { Log } from '../../ports/log.ts';
import { defaultFirstUid } from './uids.ts';

export interface JailSettings {
  /** Default: true. */
  readonly isEnabled?: boolean;
  readonly firstUid?: number;
  /** Files and directories that no image may name as its backing file or data file. */
  readonly privatePaths?: readonly string[];
  /** Where the host will serve a disk that is absent at the start. */
  readonly diskSocket?: (vm: VmId, disk: string) => string;
}

/** The guard's exit status if a privilege is missing. */
const notPermitted = 3;

/** Resolves with why guests cannot be jailed here, or null if they can. Rejects if that could not be determined. */
export async function jailProblem(
  guardPath: string,
  settings: JailSettings,
): Promise<string | null> {
  if (settings.isEnabled === false) return 'hypervisor.jail is off';
  if (process.getuid?.() !== 0) return 'the daemon is not root';
  try {
    await runTool(guardPath, ['--check-jail', String(settings.firstUid ?? defaultFirstUid)]);
    return null;
  } catch (error) {
    const { message, cause } = error as Error;
    if ((cause as { code?: unknown } | undefined)?.code !== notPermitted) throw error;
    // oxlint-disable-next-line holdfast/no-message-matching -- the prefix of the guard's output
    return `the daemon ${message.replace(/^.*?jail: /s, '')}`;
  }
}

export class Jailer {
  readonly #guardPath: string;
  readonly #settings: JailSettings;
  readonly #log: Log;
  #answer: Promise<boolean> | null = null;

  constructor(guardPath: string, settings: JailSettings, log: Log) {
    this.#guardPath = guardPath;
    this.#settings = settings;
    this.#log = log;
    // A guard that is still being built is asked at the first start of a guest.
    if (existsSync(guardPath)) void this.isUsed();
  }

  isUsed(): Promise<boolean> {
    this.#answer ??= jailProblem(this.#guardPath, this.#settings).then(
      (problem) => {
        if (problem === null) this.#log.info('guests are jailed, each as a user of its own');
        else this.#log.warn(`guests are not jailed, and run as the daemon's user: ${problem}`);
        return problem === null;
      },
      (error: unknown) => {
        // The guard may not be built yet. If the jail does not work, the start says why.
        this.#log.debug('cannot check whether guests can be jailed', { error: String(error) });
        this.#answer = null;
        return true;
      },
    );
    return this.#answer;
  }
}
