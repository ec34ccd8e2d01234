// The cancellation token of one VM start. A start waits for paths, the lock, the disks and the guest's process, and any
// of these can take long. It asks this token before each stage whether it may continue.

import { aboutVm, HoldfastError } from '../model/errors.ts';

type Reason = 'requesterGone' | 'daemonStopping' | 'lockLost' | 'writesLost';

/** For each stage, the reasons that keep a start from entering it. The first one that holds is reported. */
const cancelledBy = {
  admit: ['daemonStopping'],
  lock: ['requesterGone'],
  // The last stage that depends on the requester: from here on, the lock shows every host that the VM may be running.
  openDisks: ['requesterGone'],
  // Even a new guest cannot use a disk that has lost writes: it answers no more requests.
  launch: ['daemonStopping', 'lockLost', 'writesLost'],
  // A stopping daemon waits for a guest that is coming up, and leaves it to its successor.
  run: ['lockLost', 'writesLost'],
} as const satisfies Record<string, readonly Reason[]>;

export type StartStage = keyof typeof cancelledBy;

interface Conditions {
  readonly vmName: () => string;
  readonly isWanted: () => boolean;
  readonly isDaemonStopping: () => boolean;
}

export class StartCancellation {
  readonly #conditions: Conditions;
  readonly #signalled = new Set<Reason>();

  constructor(conditions: Conditions) {
    this.#conditions = conditions;
  }

  /** Cannot be undone. The start fails at the next stage that this reason applies to. */
  cancel(reason: 'lockLost' | 'writesLost'): void {
    this.#signalled.add(reason);
  }

  /** Throws if the start must not enter this stage. Do not await anything between this call and the stage. */
  assertMay(stage: StartStage): void {
    for (const reason of cancelledBy[stage]) {
      if (this.#holds(reason)) throw errorOf(reason, this.#conditions.vmName());
    }
  }

  #holds(reason: Reason): boolean {
    if (reason === 'requesterGone') return !this.#conditions.isWanted();
    if (reason === 'daemonStopping') return this.#conditions.isDaemonStopping();
    return this.#signalled.has(reason);
  }
}

function errorOf(reason: Reason, name: string): HoldfastError {
  switch (reason) {
    case 'requesterGone':
      return new HoldfastError(
        'conflict',
        aboutVm(name, 'the host that requested the start is unreachable'),
      );
    case 'daemonStopping':
      return new HoldfastError('stopped', 'The daemon is stopping');
    case 'lockLost':
      return new HoldfastError('lock-held', aboutVm(name, 'its lock was lost'));
    case 'writesLost': {
      const what = 'a disk lost acknowledged writes during the start; start the VM again';
      return new HoldfastError('guest-failed', aboutVm(name, what));
    }
  }
}
