// Predicts what the simultaneous failure of some hosts would cost. Storage comes first: a VM whose objects lose a quorum
// is down wherever it runs. The failover planner then places the other protected VMs of these hosts.

import type { LossCause } from '../../model/ha/capacity.ts';
import { freed } from '../../model/ha/footprint.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import {
  added,
  missingCount,
  optionalDevices,
  requiredDevices,
} from '../../model/passthrough/counts.ts';
import { append } from '../../model/primitives/multimap.ts';
import type { Quorum } from '../../model/redundancy.ts';
import { noAccessText } from '../../model/storage-problem.ts';
import { forEachOf, type Work } from '../../ports/slices.ts';
import type { LostVm } from '../../schema/cluster/capacity.ts';
import { isSuited, lessMemory, type Taken, type Target } from '../placement/placement.ts';
import { type Refusal, refusedRestarts } from '../placement/restarts.ts';
import { RuleCheck, type RuledVm } from '../placement/rule-check.ts';
import { allKeysOf, hasLabels, keysOf } from '../placement/rule-index.ts';
import type { Snapshot, SnapshotVm } from './snapshot.ts';

export interface Outcome {
  readonly restarted: number;
  readonly lost: readonly LostVm[];
}

export class FailureModel {
  readonly snapshot: Snapshot;
  readonly #targets: ReadonlyMap<HostId | null, Target>;
  readonly #byHost = new Map<HostId, SnapshotVm[]>();
  /** By host: the running VMs with a quorum that includes it. */
  readonly #storedOn = new Map<HostId, SnapshotVm[]>();
  readonly #byLabel = new Map<string, SnapshotVm[]>();
  /** Protected VMs that a failover under way is about to restart. They need memory whichever hosts fail next. */
  #inFailover: SnapshotVm[] = [];
  #weakest: { readonly vm: SnapshotVm; readonly quorum: Quorum } | null = null;

  private constructor(snapshot: Snapshot) {
    this.snapshot = snapshot;
    this.#targets = new Map(snapshot.targets.map((it) => [it.host, it]));
  }

  static *of(snapshot: Snapshot): Work<FailureModel> {
    const model = new FailureModel(snapshot);
    yield* forEachOf(snapshot.vms, (vm) => model.#index(vm));
    const { targets } = snapshot;
    const refused = yield* model.#plan(model.#inFailover, [], targets, new Set());
    model.#inFailover = model.#inFailover.filter(({ vm }) => !refused.has(vm));
    return model;
  }

  /** Of the protected VMs that run, the one whose storage survives the fewest failures; null if there is none. */
  get weakest() {
    return this.#weakest;
  }

  get inFailover(): readonly SnapshotVm[] {
    return this.#inFailover;
  }

  /** The hosts that run VMs or could. */
  get hosts(): HostId[] {
    return [...new Set([...this.snapshot.targets.map(({ host }) => host), ...this.#byHost.keys()])];
  }

  target(host: HostId | null): Target | undefined {
    return this.#targets.get(host);
  }

  runningOn(host: HostId): readonly SnapshotVm[] {
    return this.#byHost.get(host) ?? [];
  }

  /** VMs that are down already are not part of the outcome. `ignoresStorage`: as if all objects survived. */
  *outcome(hosts: readonly HostId[], ignoresStorage = false): Work<Outcome> {
    const failed = new Set(hosts);
    const lost = new Map<SnapshotVm, LostVm>();
    const lose = (one: SnapshotVm, cause: LossCause, text: string): void => {
      const { vm, name, host, isProtected } = one;
      lost.set(one, { vm, name, host, isProtected, cause, text });
    };
    const killed: Taken[] = [];
    const gone = new Set<VmId>();
    for (const host of ignoresStorage ? [] : hosts) {
      yield* forEachOf(this.#storedOn.get(host) ?? [], (one) => {
        const broken = one.quorums.find((it) => isBroken(it, failed));
        if (broken === undefined || lost.has(one)) return;
        lose(one, 'storage', lostQuorumText(broken, failed));
        const lapses = one.quorums.some((it) => it.disk === null && isBroken(it, failed));
        const isKilled = one.isolationResponse === 'kill' || one.endsAtDeadline === true;
        if (!lapses || !isKilled || one.host === null) return;
        killed.push([one.host, freed(one.used)]);
        gone.add(one.vm);
      });
    }
    const displaced = [...hosts.flatMap((host) => this.runningOn(host)), ...this.#inFailover];
    for (const one of displaced) {
      gone.add(one.vm);
      if (!one.isProtected && !lost.has(one)) lose(one, 'unprotected', 'HA is disabled for it');
      if (one.lacksDisk && !lost.has(one)) lose(one, 'storage', one.lacksDisk);
    }
    const survivors = this.snapshot.targets.filter(({ host }) => !failed.has(host));
    const targets = lessMemory(survivors, killed);
    const missing = displaced.filter((one) => !lost.has(one));
    const stranded = displaced.filter((one) => one.isProtected && lost.has(one));
    const refused = yield* this.#plan(missing, stranded, targets, gone);
    let restarted = 0;
    yield* forEachOf(missing, (one) => {
      const refusal = refused.get(one.vm);
      if (refusal === undefined && one.needsAdmin) lose(one, 'fence', one.needsAdmin);
      else if (refusal === undefined) restarted += 1;
      else if (targets.length === 0) lose(one, 'memory', 'no host would be left to run it');
      else
        lose(
          one,
          this.#deviceCause(one, refusal, targets) ?? causeOf(one, refusal, targets),
          refusal.text,
        );
    });
    return { restarted, lost: [...lost.values()] };
  }

  /** The VMs whose rules bear on these, themselves included: their groups, their rivals, and the groups of those. */
  related(subjects: readonly SnapshotVm[]): Set<SnapshotVm> {
    const found = new Set(subjects);
    for (const kind of ['together', 'separate', 'together'] as const) {
      for (const key of new Set([...found].flatMap((one) => keysOf(one, kind)))) {
        for (const other of this.#byLabel.get(key) ?? []) found.add(other);
      }
    }
    return found;
  }

  rulesAround(subjects: readonly SnapshotVm[]): RuleCheck {
    return new RuleCheck(
      [...this.related(subjects)].map((one) => ruled(one, true)),
      this.snapshot.sites,
    );
  }

  /** Devices that no survivor has are like a bridge that none has: no reserve would help. */
  #deviceCause(vm: SnapshotVm, refusal: Refusal, targets: readonly Target[]): LossCause | null {
    const suited = refusal.lacksDevices ? targets.filter((it) => isSuited(vm, it)) : [];
    if (suited.length === 0 || refusal.isByRules) return null;
    const wanted = requiredDevices(
      [...this.related([vm])].filter(
        (it) => it === vm || (it.together !== undefined && it.together === vm.together),
      ),
    );
    const isEquipped = ({ host, offer }: Target): boolean => {
      const offered = offer?.poolDevices ?? {};
      // A host does not offer the devices that its guests have for optional requests.
      const all = added(offered, optionalDevices(this.runningOn(host)));
      return (
        Object.keys(wanted ?? {}).every((pool) => Object.hasOwn(offered, pool)) &&
        missingCount(all, wanted) === 0
      );
    };
    return suited.some(isEquipped) ? 'devices' : 'rules';
  }

  /** `gone`: VMs that are no longer on their hosts. */
  *#plan(
    missing: readonly SnapshotVm[],
    stranded: readonly SnapshotVm[],
    targets: readonly Target[],
    gone: ReadonlySet<VmId>,
  ): Work<Map<VmId, Refusal>> {
    if (missing.length === 0) return new Map();
    const planned = new Set([...missing, ...stranded]);
    const others = [...this.related([...planned].filter(hasLabels))]
      .filter((one) => !planned.has(one))
      .map((one) => ruled(one, !gone.has(one.vm)));
    yield;
    return yield* refusedRestarts(missing, stranded, targets, others, this.snapshot.sites);
  }

  #index(one: SnapshotVm): void {
    for (const key of allKeysOf(one)) append(this.#byLabel, key, one);
    if (one.host === null && !one.isProtected) return;
    if (one.quorums.some(({ spare }) => spare < 0)) return;
    if (one.host === null) this.#inFailover.push(one);
    else append(this.#byHost, one.host, one);
    for (const quorum of one.quorums) {
      for (const host of quorum.hosts) {
        if (this.#storedOn.get(host)?.at(-1) !== one) append(this.#storedOn, host, one);
      }
      if (one.isProtected && quorum.spare < (this.#weakest?.quorum.spare ?? Infinity))
        this.#weakest = { vm: one, quorum };
    }
  }
}

export function isBroken({ hosts, spare }: Quorum, failed: ReadonlySet<HostId>): boolean {
  if (spare >= failed.size) return false;
  let left = spare;
  for (const host of hosts) if (failed.has(host)) left -= 1;
  return left < 0;
}

export function lostQuorumText({ disk, of, hosts }: Quorum, failed: ReadonlySet<HostId>): string {
  const object = disk ?? 'its definition';
  const where = hosts
    .filter((host) => failed.has(host))
    .sort()
    .join(', ');
  return of === 'replicas'
    ? `${object} would lose all its up-to-date copies (${where})`
    : `${object} needs a majority of its hosts, and would lose ${where}`;
}

function causeOf(vm: SnapshotVm, refusal: Refusal, targets: readonly Target[]): LossCause {
  if (targets.some((target) => isSuited(vm, target))) return refusal.isByRules ? 'rules' : 'memory';
  if (targets.every(({ isDraining }) => isDraining === true)) return 'memory';
  if (noAccessText(vm.requires?.images, targets) !== null) return 'storage';
  const withOneCpu = { ...vm, cpus: 1 };
  return targets.some((target) => isSuited(withOneCpu, target)) ? 'cpus' : 'rules';
}

function ruled(one: SnapshotVm, isPresent: boolean): RuledVm {
  const hosts = isPresent ? [one.host ?? [], one.migratingTo ?? []].flat() : [];
  return { hosts, ...one };
}
