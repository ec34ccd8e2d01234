// Finds the VMs of this host whose images it cannot reach, while other hosts can. If no host can, the pool is at fault:
// the guests wait for it where they are, and a restart would gain nothing.
//
// That another host announces no problem proves nothing, because it pings a large pool in turns. So it is asked to ping all
// placement groups, twice, with 10 s between. A VM leaves only if a host has had all answers both times, this host has
// missed some throughout, and the guest has completed no request on its images in between. A quarantined host needs one
// such answer.

import type { HostId, VmId } from '../../model/ids.ts';
import {
  type ImagesByStorage,
  imageProblem,
  problemText,
  type StorageProblem,
  stallsGuests,
} from '../../model/storage-problem.ts';
import { imagesOf } from '../../model/vm/vm.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { VmRunner } from '../../runner/api.ts';
import type { HaContext } from '../context.ts';
import type { Target } from '../placement/placement.ts';
import type { CutOffMessages } from './messages.ts';

/** The hosts must disagree for this long without a break. Their probes see a fault of the pool, and its end, some
 * seconds apart. */
const confirmMs = 10_000;
/** A host finishes the probe that is under way, and makes another. */
const answerWithinMs = 8000;
/** The answers justify a handover for this long after their arrival. */
const validMs = 3000;
/** The pause after a round in which no host has reached the images. */
const retryMs = 2000;

export interface CutOffOptions
  extends Pick<HaContext, 'self' | 'clock' | 'peer' | 'storage' | 'storagePeer'> {
  readonly runner: Pick<VmRunner, 'running' | 'offer' | 'reachesImages' | 'completedOnCeph'>;
  readonly targets: () => readonly Target[];
  readonly isProtected: (vm: VmId) => boolean;
  /** The network that reaches the host; null if neither does. */
  readonly peerFor: (host: HostId) => TypedPeer<CutOffMessages> | null;
}

/** What one round of questions has found for a VM. */
interface Round {
  readonly endedAtMs: number;
  readonly hosts: readonly HostId[];
  readonly completed: number | null;
}

interface Suspect {
  readonly vm: VmId;
  readonly images: ImagesByStorage;
  /** False: this host reaches the images, and the VM is to leave because of a quarantine. */
  readonly isCutOff: boolean;
  /** The other hosts that announce no problem with the images. */
  candidates: readonly HostId[];
  last: Round | null;
  /** A host has passed the last two rounds, and the guest has completed nothing between those. */
  isConfirmed: boolean;
}

export class CutOffVms {
  readonly #options: CutOffOptions;
  #suspects = new Map<VmId, Suspect>();
  #isAsking = false;

  constructor(options: CutOffOptions) {
    this.#options = options;
    for (const peer of [options.peer, options.storagePeer]) {
      if (peer === undefined) continue;
      typedPeer<CutOffMessages>(peer).serve('ha.reachesImages', ({ vms }) =>
        Promise.all(vms.map((images) => options.runner.reachesImages(images))),
      );
    }
  }

  /** Returns the VMs that should leave, each with the reason. `mustAllLeave`: this host is quarantined. */
  update(mustAllLeave: boolean, nowMs: number): ReadonlyMap<VmId, string> {
    const { self, storage, runner, targets, isProtected } = this.#options;
    const states = runner.offer()?.storages;
    const before = this.#suspects;
    const due = new Map<VmId, string>();
    this.#suspects = new Map();
    const hasProblem = Object.values(states ?? {}).some(({ problem }) => problem !== null);
    if (states === undefined || !(hasProblem || mustAllLeave)) return due;
    const others = targets().filter(({ host }) => host !== self);
    for (const { vm } of runner.running()) {
      const images = imagesOf(storage.vm(vm)?.spec.disks ?? []);
      if (images === undefined || !isProtected(vm)) continue;
      const own = imageProblem(images, states);
      const isCutOff = own !== null && isNetworkFault(own.problem);
      const candidates = others
        .filter(({ offer }) => imageProblem(images, offer?.storages) === null)
        .map(({ host }) => host);
      if (candidates.length === 0 || !(isCutOff || mustAllLeave)) continue;
      const known = before.get(vm);
      const suspect =
        known?.isCutOff === isCutOff
          ? known
          : { vm, images, isCutOff, candidates, last: null, isConfirmed: false };
      suspect.candidates = candidates;
      this.#suspects.set(vm, suspect);
      if (!isCutOff || !suspect.isConfirmed || ageOf(suspect, nowMs) > validMs) continue;
      due.set(vm, `${self} cannot use storage ${own.storage}: ${problemText(own.problem)}`);
    }
    const toAsk = [...this.#suspects.values()].filter(
      (one) => ageOf(one, nowMs) >= (one.last?.hosts.length === 0 ? retryMs : confirmMs),
    );
    if (toAsk.length > 0 && !this.#isAsking) {
      this.#isAsking = true;
      void this.#ask(toAsk).finally(() => (this.#isAsking = false));
    }
    return due;
  }

  /** Whether the VM has no images, or the host has just shown that it reaches them. */
  mayTake(vm: VmId, host: HostId, nowMs: number): boolean {
    if (imagesOf(this.#options.storage.vm(vm)?.spec.disks ?? []) === undefined) return true;
    const suspect = this.#suspects.get(vm);
    return suspect?.last?.hosts.includes(host) === true && ageOf(suspect, nowMs) <= validMs;
  }

  async #ask(suspects: readonly Suspect[]): Promise<void> {
    const { clock, runner, peerFor } = this.#options;
    const asked = [...new Set(suspects.flatMap(({ candidates }) => candidates))];
    const request = { vms: suspects.map(({ images }) => images) };
    const answers = await Promise.all(
      asked.map(async (host) =>
        peerFor(host)
          ?.ask(host, 'ha.reachesImages', request, answerWithinMs)
          .catch(() => undefined),
      ),
    );
    const counts = await Promise.all(suspects.map(({ vm }) => runner.completedOnCeph(vm)));
    for (const [index, suspect] of suspects.entries()) {
      const hosts = asked.filter((_, number) => answers[number]?.[index] === true);
      const completed = counts[index] ?? null;
      const { last } = suspect;
      const isStalled = last !== null && last.completed === completed;
      suspect.isConfirmed = isStalled && hosts.some((host) => last.hosts.includes(host));
      suspect.last = { endedAtMs: clock.now(), hosts, completed };
    }
  }
}

/** Other problems are the same for all hosts, or do not affect a guest that runs already. */
function isNetworkFault(problem: StorageProblem): boolean {
  return ['no-monitors', 'unresponsive'].includes(problem.kind) && stallsGuests(problem);
}

function ageOf({ last }: Suspect, nowMs: number): number {
  return nowMs - (last?.endedAtMs ?? Number.NEGATIVE_INFINITY);
}
