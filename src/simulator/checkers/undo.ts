// Checks that what was promised an undo stays in the recycle bin until it comes back, unless a step has asked for a purge, its time
// is over, or a device or a pool really has no room. `RecycleBin` and the oracle of the guests' reads check that it comes back whole.

import type { VmId } from '../../model/ids.ts';
import { replicaCount } from '../../model/policy.ts';
import { components, homeVoters, type NamespaceRecord, votersOf } from '../../model/record.ts';
import { diskItemsOf } from '../../model/storage/disk-items.ts';
import { rbdNeed } from '../../model/storage/storage.ts';
import { specOf } from '../../model/vm/vm.ts';
import type { Point } from '../../ports/probe.ts';
import type { StepKind } from '../../scenario/scenario.ts';
import { dataPath } from '../../storage/component/layout.ts';
import { isBackOnItsSnapshots, returnedItem } from '../world/disk/binned-disks.ts';
import type { Machine } from '../world/machine.ts';
import { Checker } from './checker.ts';

/** A request may wait for this long, and so meet an item that is younger than itself. */
const waitMs = 30_000;
/** No clock runs so fast that less of an item's time would have passed at its expiry. */
const leastShareOfTime = 0.8;
/** No device is full below this. */
const leastShareUsed = 0.8;
/** By then all hosts know that a daemon has ended. */
const noticedAfterMs = 20_000;

type Yielding = Extract<Point, { at: 'bin.yielding' }>;

export class Undo extends Checker {
  /** When each item was made, by `keyOf` or its id. */
  readonly #sinceMs = new Map<string, number>();
  /** By the name of a VM: the items that were made until then may be purged. */
  readonly #purgeableUntilMs = new Map<string, number>();
  readonly #endedAtMs = new Map<Machine, number>();
  #wasPoolFull = false;

  stepApplied(step: StepKind | null): void {
    this.#wasPoolFull ||= step?.kind === 'fillPool';
    if (step === null || !('vm' in step)) return;
    const isPurge = step.kind === 'purgeRemoved' || step.kind === 'purgeDisks';
    if (isPurge || ('purge' in step && step.purge === true)) this.#allow(step.vm, waitMs);
  }

  daemonEnded(machine: Machine): void {
    this.#endedAtMs.set(machine, this.world.nowMs());
  }

  yielding(machine: Machine, { vm, to }: Yielding): void {
    const name = this.#nameOf(vm);
    const doubt = 'file' in to ? doubtAboutSpace(machine, to) : this.#doubtAboutPlace(machine, to);
    if (doubt !== null) this.report('undo-kept', `an item of ${name} gives way, although ${doubt}`);
    this.#allow(name, 0);
  }

  committed(before: NamespaceRecord, record: NamespaceRecord): void {
    const made = [...diskItemsOf(record).map(({ mark }) => mark.id), keyOf(record)];
    for (const key of made) if (!this.#sinceMs.has(key)) this.#sinceMs.set(key, this.world.nowMs());
    if (before.binned && before.lifecycle === 'binned' && record.lifecycle === 'removing')
      this.#judge(record, keyOf(before), before.binned.keepMs, 'the removed VM');
    for (const item of diskItemsOf(before)) {
      const { id, keepMs } = item.mark;
      if (
        made.includes(id) ||
        item === returnedItem(before, record) ||
        (item.kind === 'disk' && isBackOnItsSnapshots(item, record))
      )
        continue;
      this.#judge(record, id, keepMs, `the item of a ${item.kind}`);
    }
    const base = specOf(before).snapshots?.find(({ keeps }) => keeps !== undefined);
    const now = specOf(record).snapshots?.find(({ id }) => id === base?.id);
    if (
      base?.keeps &&
      now?.state === 'reverting' &&
      !now.keeps &&
      !made.includes(base.keeps.mark.id)
    )
      this.report(
        'undo-kept',
        `${record.name}: a revert without a purge goes on, and has kept nothing`,
      );
  }

  #judge(record: NamespaceRecord, key: string, keepMs: number, what: string): void {
    const name = this.#nameOf(record.vm);
    const sinceMs = this.#sinceMs.get(key) ?? Number.NEGATIVE_INFINITY;
    if (this.world.nowMs() - sinceMs >= leastShareOfTime * keepMs) return;
    if (sinceMs <= (this.#purgeableUntilMs.get(name) ?? Number.NEGATIVE_INFINITY)) return;
    if (this.#wasPoolFull && record.needs?.includes(rbdNeed)) return;
    this.report('undo-kept', `${name}: ${what} has left the recycle bin without a purge`);
  }

  #allow(name: string, forMs: number): void {
    const untilMs = Math.max(this.#purgeableUntilMs.get(name) ?? 0, this.world.nowMs() + forMs);
    this.#purgeableUntilMs.set(name, untilMs);
  }

  #nameOf(vm: VmId): string {
    return specOf(this.ledger.namespace(vm) ?? { files: {} }).name ?? vm;
  }

  #doubtAboutPlace(
    { name }: Machine,
    { leaving, lacks }: Extract<Yielding['to'], { lacks: string }>,
  ) {
    const record = this.ledger.record(leaving);
    if (record === null || record.kind === 'tombstone') return null;
    if (lacks === 'hosts' || record.kind !== 'disk') {
      const hasVote = [...votersOf(record), ...homeVoters(record)].some(
        ({ host }) => host === name,
      );
      return hasVote ? null : `it has no vote on ${name}`;
    }
    if (record.blueprint.mirrors.length > replicaCount(record.policy)) return 'it is moving';
    if (components(record.blueprint).every(({ host }) => host !== name)) return 'it has moved';
    const { machines } = this.world;
    const nowMs = this.world.nowMs();
    const away = machines.find(
      (one) =>
        !one.hasDaemon &&
        machines.every(({ config }) => !config.removed.has(one.name)) &&
        nowMs - (this.#endedAtMs.get(one) ?? nowMs) > noticedAfterMs,
    );
    return away ? `${away.name} is away, and may have room` : null;
  }
}

/** Each removal of a VM has an epoch of its own. */
const keyOf = ({ vm, binned }: NamespaceRecord): string => `${vm}/${binned?.epoch}`;

function doubtAboutSpace(machine: Machine, to: Extract<Yielding['to'], { file: string }>) {
  const disk = machine.diskWith(dataPath(to.file));
  if (disk === null || disk.isFull) return null;
  const hasRoom = disk.usedBytes + to.demandBytes < leastShareUsed * disk.capacityBytes;
  return hasRoom ? `its device on ${machine.name} has room` : null;
}
