// Connects the protection agent to the runner and to the master, and has it review only when something has changed.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { noPayload } from '../../peer/frame.ts';
import { type TypedPeer } from '../../peer/typed-peer.ts';
import type { HaContext } from '../context.ts';
import { haLimits } from '../limits.ts';
import type { HaMessages, ProtectReport } from '../messages.ts';
import { ProtectionView } from '../view/protection-view.ts';
import { ProtectionAgent } from './protection-agent.ts';

interface ProtectionReporterOptions extends Pick<HaContext, 'storage' | 'runner' | 'log' | 'emit'> {
  readonly peer: TypedPeer<HaMessages>;
  master(): { host: HostId; name: string } | null;
}

export class ProtectionReporter {
  readonly agent: ProtectionAgent;
  readonly #options: ProtectionReporterOptions;
  #isDue = true;
  /** VMs that run here and whose records changed since the last review. */
  readonly #changedVms = new Set<VmId>();
  #reviewedFor = '';

  constructor(options: ProtectionReporterOptions, view: ProtectionView) {
    const { peer, storage, runner, emit } = options;
    this.#options = options;
    this.agent = new ProtectionAgent(
      {
        running: () => runner.running(),
        vm: (vm) => storage.vm(vm),
        master: options.master,
        report: (master, report) => this.#reportProtect(master, report),
        forget: (master, report) => peer.send(master, 'ha.unprotect', report),
        onProtected: (id, name) => emit('vm.protected', `${name} is protected.`, { id, name }),
      },
      view,
    );
  }

  runningChanged(): void {
    this.#isDue = true;
  }

  /** Returns whether one of these VMs runs here. */
  recordsChanged(vms: readonly VmId[]): boolean {
    const concerned = vms.filter((vm) => this.agent.isConcerned(vm));
    for (const vm of concerned) this.#changedVms.add(vm);
    if (concerned.length > 0) this.#isDue = true;
    return concerned.length > 0;
  }

  review(nowMs: number): void {
    const master = this.#options.master()?.name ?? '';
    const isDue = this.#isDue || master !== this.#reviewedFor;
    if (!isDue && nowMs < this.agent.nextWakeMs()) return;
    this.#isDue = false;
    this.#reviewedFor = master;
    this.agent.review(nowMs, this.#changedVms);
    this.#changedVms.clear();
  }

  #reportProtect(master: HostId, report: ProtectReport): void {
    const { peer, log } = this.#options;
    const done = (error: HoldfastError | null) => {
      if (error !== null) log.debug(`${report.name}: ${error.message}; will report it again`);
    };
    peer.request(master, 'ha.protect', report, noPayload, haLimits.protectTimeoutMs, done);
  }
}
