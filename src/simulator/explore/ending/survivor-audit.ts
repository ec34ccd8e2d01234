// After faults beyond the policy, a user must be able to get every block whose current content is still on a working drive:
// by reading it, else with `disk accept`, else with `vm recover`.

import type { Manager } from '../../../manager/api.ts';
import { namedComponents } from '../../../model/disk-copies.ts';
import { type DiskRecord, type NamespaceRecord, votersOf } from '../../../model/record.ts';
import { moveStateOf } from '../../../model/storage/disk-items.ts';
import { objectDisks, specOf } from '../../../model/vm/vm.ts';
import type { Invariants } from '../../checkers/invariants.ts';
import type { Ledger } from '../../checkers/ledger.ts';
import {
  type BlockCopy,
  currentCopies,
  hasSettledContent,
} from '../../checkers/storage/current-copies.ts';
import { fileOf, headOf } from '../../checkers/storage/replicas.ts';
import { advance, advanceUntil, type Script } from '../../run/script.ts';
import { connectOnce } from '../../world/copies/connection.ts';
import { blockBytes } from '../../world/guest/disk-truth.ts';
import type { Machine } from '../../world/machine.ts';
import type { World } from '../../world/world.ts';

const answerWithinMs = 30_000;
const noticedWithinMs = 10_000;

export class SurvivorAudit {
  readonly #world: World;
  readonly #ledger: Ledger;
  readonly #spoiled: Invariants['spoiled'];
  readonly #disk: DiskRecord;
  readonly #name: string;
  /** The guest's disk, which a snapshot's layer is a part of. */
  readonly #device: string;
  /** The blocks that the user has got. */
  readonly #had = new Set<number>();
  readonly #misread: string[] = [];
  readonly #refusals = new Set<string>();

  constructor(world: World, { ledger, spoiled }: Invariants, disk: DiskRecord) {
    this.#spoiled = spoiled;
    this.#world = world;
    this.#ledger = ledger;
    this.#disk = disk;
    this.#name = ledger.namespace(disk.vm)?.name ?? disk.vm;
    const { disks = [] } = specOf(ledger.namespace(disk.vm) ?? { files: {} });
    this.#device = objectDisks(disks).find(({ name }) => name === disk.name)?.of ?? disk.name;
  }

  *problems(): Script<string[]> {
    const { id, vm, name: disk } = this.#disk;
    const namespace = this.#ledger.namespace(vm);
    if (!namespace || !hasSettledContent(namespace) || this.#isForgotten(namespace)) return [];
    // A disk that a restore has replaced may have blocks that the backup has too.
    const { spares } = moveStateOf(namespace);
    if (spares.some(({ role, object }) => role === 'binned' && object?.id === id)) return [];
    yield* this.#ask('vm stop', (manager) => manager.stopVm(vm, { force: true }));
    yield* this.#read(vm, (block, bytes) => this.#judge(block, bytes));
    if (this.#misread.length > 0) return this.#misread;
    // Recovery comes first, because it changes nothing.
    for (const merge of [false, true]) yield* this.#recover(merge, merge ? 'merged' : 'recovered');
    yield* this.#recoverWithoutRivals();
    for (const host of new Set(this.#missing().map(({ machine }) => machine.name))) {
      if (!(yield* this.#ask('disk accept', (it) => it.acceptBlocks(vm, disk, host)))) continue;
      const isDone = (): boolean => this.#ledger.disk(id)?.acceptFrom === undefined;
      yield* advanceUntil(this.#world.time, isDone, answerWithinMs, 500);
      yield* this.#read(vm);
    }
    const missing = this.#missing();
    if (missing.length === 0) return [];
    const blocks = [...new Set(missing.map(({ block }) => block))].join(', ');
    const places = [...new Set(missing.map(({ file, machine }) => `${file} on ${machine.name}`))];
    const text = `no command gives block ${blocks} from ${places.join(', ')}`;
    return [`${this.#name} ${disk}: ${text}`, ...this.#refusals];
  }

  /** Whether the stores of all the VM's voters are gone, and no host remembers the VM. */
  #isForgotten(namespace: NamespaceRecord): boolean {
    const { vm } = this.#disk;
    const managers = this.#world.machines.flatMap(({ host }) => host?.manager ?? []);
    if (managers.some((it) => it.vms().some(({ id }) => id === vm))) return false;
    const stores = managers.flatMap((it) => it.hosts().map(({ devices }) => devices[0]?.store));
    return !votersOf(namespace).some(({ store }) => stores.includes(store));
  }

  /** Among stale replicas, a recovery prefers the one that was opened last. Another one is read while that host is off. */
  *#recoverWithoutRivals(): Script<void> {
    const disk = this.#ledger.disk(this.#disk.id) ?? this.#disk;
    const { time, machines } = this.#world;
    const holders = machines.filter((machine) =>
      namedComponents(disk).some(
        ({ id }) => !disk.inSync.includes(id) && machine.diskWith(fileOf(id)) !== null,
      ),
    );
    for (const rival of holders) {
      if (!this.#missing().some(({ machine }) => machine !== rival && holders.includes(machine)))
        continue;
      this.#world.tell(`${rival.name} is switched off for a recovery`);
      rival.cutPower();
      yield* advance(time, noticedWithinMs);
      yield* this.#recover(true, `without-${rival.name}`);
      rival.powerOn();
      yield* advance(time, noticedWithinMs);
    }
  }

  *#recover(merge: boolean, suffix: string): Script<void> {
    const { id, vm, name: disk } = this.#disk;
    const name = `${this.#name}-${disk}-${suffix}`;
    let isUnverified = false;
    const recover = async (manager: Manager): Promise<void> => {
      const { disks } = await manager.recoverVm(vm, { name, merge, acceptDataLoss: true });
      isUnverified = disks.some(({ unverifiedBytes }) => unverifiedBytes > 0);
    };
    if (!(yield* this.#ask('vm recover', recover))) return;
    // Where a replica has lost its checksums too, nothing shows that another one's block is better than its rotted one.
    yield* this.#read(name, (block, bytes) => {
      if (merge && isUnverified && this.#spoiled?.isRotOfDamagedFile(id, block, bytes))
        this.#had.add(block);
    });
  }

  /** A plain read has returned something other than the block's current content. */
  #judge(block: number, bytes: Uint8Array): void {
    const disk = this.#ledger.disk(this.#disk.id) ?? this.#disk;
    if (this.#spoiled?.looksTorn(disk, block, bytes)) this.#had.add(block);
    else
      this.#misread.push(`${this.#name} ${disk.name}: a read of block ${block} returns wrong data`);
  }

  #missing(): BlockCopy[] {
    return currentCopies(this.#world, this.#disk).filter(
      (copy) =>
        !this.#had.has(copy.block) && !this.#spoiled?.isOutdated(copy) && !this.#isShapeless(copy),
    );
  }

  /** Whether the copy's replica has lost its `.head` file, and was also resized or cut. Nothing then says where its data ends. */
  #isShapeless({ machine, file }: BlockCopy): boolean {
    const drive = machine.diskWith(file);
    const head = drive?.files.get(headOf(file))?.content;
    const isGrown = namedComponents(this.#disk).some(
      ({ id, grown }) => grown && fileOf(id) === file,
    );
    return (head?.sizeBytes ?? 0) === 0 && (isGrown || drive?.damagedFiles.has(file) === true);
  }

  *#read(vm: string, onOther?: (block: number, bytes: Uint8Array) => void): Script<void> {
    const truth = this.#world.truthOf(this.#disk.vm);
    const disk = this.#device;
    const socket = `for users/${vm}/${disk}`;
    const served: { close(): Promise<void> }[] = [];
    yield* this.#ask('disk serve', async (manager, { streams }) => {
      const service = await manager.serveDisk(vm, { disk, socket, readOnly: true, onEnded() {} });
      served.push(service);
      const client = await connectOnce(streams, socket, '');
      const read = async (block: number): Promise<void> => {
        const bytes = await client.read(block * blockBytes, blockBytes);
        if (truth.currentBlockIn(bytes) === block) this.#had.add(block);
        else onOther?.(block, bytes);
      };
      await Promise.allSettled([...new Set(this.#missing().map(({ block }) => block))].map(read));
    });
    // The audit of the VM's next object needs the lock.
    for (const service of served) yield* this.#run('the end of disk serve', () => service.close());
  }

  /** Returns whether the command has succeeded. None is given once the user has all blocks. */
  *#ask(
    command: string,
    call: (manager: Manager, at: Machine) => Promise<unknown>,
  ): Script<boolean> {
    const machine = this.#world.answering();
    if (!machine?.host || this.#missing().length === 0) return false;
    const { manager } = machine.host;
    return yield* this.#run(command, () => call(manager, machine));
  }

  *#run(command: string, call: () => Promise<unknown>): Script<boolean> {
    let outcome: string | undefined;
    call().then(
      () => (outcome = 'done'),
      (error: unknown) => (outcome = String(error)),
    );
    yield* advanceUntil(this.#world.time, () => outcome !== undefined, answerWithinMs, 100);
    const text = `${command}: ${outcome ?? 'no answer'}`;
    this.#world.tell(text);
    if (outcome !== 'done') this.#refusals.add(text);
    return outcome === 'done';
  }
}
