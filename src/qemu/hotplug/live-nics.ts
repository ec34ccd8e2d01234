// Adds and removes the NICs of a running guest. The launch record lists a card from before its first step until after its
// last, and `settle` drops each one whose device QEMU does not have. So a daemon may die at any step, and a guest may
// release a card at any time: the record describes the machine again before a migration reads it.

import { withCards } from '../../model/vm/hardware.ts';
import { isBridged, type Nic } from '../../model/vm/nic.ts';
import { runTool } from '../../platform/tool.ts';
import type { GuestEvent } from '../../ports/guests.ts';
import { checkNics } from '../devices/nic-problems.ts';
import {
  cardDevice,
  cardId,
  createdTap,
  firstNicLayout,
  isInOwnPort,
  nicNumber,
  type TapMode,
  tapMode,
} from '../devices/nics.ts';
import { hasNativeHotplug } from '../devices/pci.ts';
import { addUserNetwork, netdevId, unplugBackend, userNetworks } from '../devices/user-networks.ts';
import { canUseVhost, vhostDevice } from '../devices/vhost.ts';
import type { GuestAccess } from '../guest-access.ts';
import type { NicLayout, StartedMachine } from '../machine-launch.ts';
import type { GuestRules } from '../network/filter/guest-rules.ts';
import { tapPrefix, tapsOf } from '../network/taps.ts';
import { ifRefused } from '../qmp/qmp.ts';
import { deviceIds } from '../qmp/queries.ts';
import { guestFailed, type Tap } from '../run-files.ts';

export interface LiveNicsOptions extends GuestAccess {
  readonly rules: GuestRules;
  emit(event: GuestEvent): void;
}

const noFreePort = 'the guest was started without a free port for it';

const layoutOf = (machine: StartedMachine): NicLayout =>
  machine.nicLayout ?? firstNicLayout(machine);

function portFor(nic: Nic, nicLayout: NicLayout): NicLayout['ports'][number] | undefined {
  const own = nicLayout.ports[nicNumber(nic.name)];
  if (nic.guestName === undefined || own === undefined) return own;
  // An onboard index needs ACPI's hot-plug.
  if (isInOwnPort(nic)) return hasNativeHotplug({ nicLayout }) ? undefined : own;
  return nicLayout.named?.find(({ guestName }) => guestName === nic.guestName);
}

function firstFree(isTaken: (index: number) => boolean): number {
  let index = 0;
  while (isTaken(index)) index += 1;
  return index;
}

/** The caller runs one method at a time. */
export class LiveNics {
  readonly #options: LiveNicsOptions;

  constructor(options: LiveNicsOptions) {
    this.#options = options;
  }

  /** Returns the cards that the guest has. */
  async settle(): Promise<readonly Nic[]> {
    const { qmp, record, emit } = this.#options;
    const machine = record()?.machine;
    const { nics = [] } = machine ?? {};
    if (machine?.hardware?.spareNicPorts === undefined || nics.length === 0) return nics;
    const devices = await deviceIds(qmp());
    const kept = nics.filter(({ name }) => devices.includes(cardId(name)));
    if (kept.length === nics.length) return nics;
    const gone = nics.filter((nic) => !kept.includes(nic));
    for (const { name } of gone) {
      await unplugBackend(qmp(), name);
      await qmp()
        .execute('netdev_del', { id: netdevId(name) })
        .catch(ifRefused);
    }
    await this.#save(kept, layoutOf(machine), record()?.taps ?? []);
    await this.#options.rules.enforce().catch(() => undefined); // rules without a port do no harm
    for (const { name } of gone) emit({ type: 'deviceLeft', name });
    return kept;
  }

  async add(nic: Nic): Promise<void> {
    const { vm, host, files, qmp, record } = this.#options;
    const nics = await this.settle();
    if (nics.some(({ name }) => name === nic.name)) return;
    const machine = record()?.machine;
    if (machine === undefined) throw guestFailed(noFreePort);
    const layout = this.#layoutWith(nic, nics, layoutOf(machine));
    const hasVhost = await canUseVhost(machine.accelerator);
    await checkNics({ name: vm, nics: [nic] }, files, host);
    const taps = record()?.taps ?? [];
    const tapName = (index: number): string => `${tapPrefix(files)}${index}`;
    const name = tapName(firstFree((index) => taps.some((one) => one.name === tapName(index))));
    const added = tapsOf({ nics: [nic] }, files).map((tap) => ({ ...tap, name }));
    await this.#save([...nics, nic], layout, [...taps, ...added]);
    try {
      for (const network of userNetworks([nic], layout)) await addUserNetwork(qmp(), network);
      for (const tap of added)
        await this.#addTap(tap, tapMode(tap, { ...machine, nics: [nic], hasVhost }));
      const [driver, properties] = cardDevice(nic, machine);
      await qmp().execute('device_add', { driver, ...properties });
    } catch (error) {
      await this.settle().catch(() => undefined); // the next call does it
      throw error;
    }
  }

  /** Asks the guest to release the card. QEMU removes the device when it has. */
  async requestRemoval(name: string): Promise<void> {
    if (!(await this.settle()).some((nic) => nic.name === name)) return;
    // QEMU refuses a second request, and one for a card that has just gone.
    await this.#options
      .qmp()
      .execute('device_del', { id: cardId(name) })
      .catch(ifRefused);
  }

  /** Throws `guest-failed` if this machine cannot take the card. */
  #layoutWith(nic: Nic, nics: readonly Nic[], layout: NicLayout): NicLayout {
    const jail = this.#options.record()?.jail;
    const port = portFor(nic, layout);
    if (port === undefined) throw guestFailed(noFreePort);
    if (nic.model === 'e1000e' && !port.hasIoWindow) {
      throw guestFailed('only a virtio card can be hot-plugged into a free port');
    }
    const plugged = [...new Set([...layout.plugged, nic.name])];
    if (isBridged(nic)) return { ...layout, plugged };
    if (jail !== undefined && Object.keys(layout.networks).length === 0) {
      throw guestFailed(
        "the guest was started without user networking, so its jail has no access to the host's network",
      );
    }
    const taken = nics.flatMap((one) => (isBridged(one) ? [] : [layout.networks[one.name]]));
    const network = firstFree((index) => taken.includes(index));
    return { ...layout, plugged, networks: { ...layout.networks, [nic.name]: network } };
  }

  /** A jailed guest cannot create a tap, so it gets descriptors, through the monitor that is usually free. */
  async #addTap(tap: Tap, mode: TapMode): Promise<void> {
    const { files, guardPath, qmp, record } = this.#options;
    const id = netdevId(tap.nic);
    if (record()?.jail === undefined) {
      await qmp().execute('netdev_add', { type: 'tap', id, ...createdTap(tap, mode) });
    } else {
      const queues = [String(mode.queues), ...(mode.vhost ? [vhostDevice] : [])];
      await runTool(guardPath, ['--pass-tap', files.screenSocket, id, tap.name, ...queues]);
    }
    await this.#options.rules.attach(tap, { isNew: true });
  }

  async #save(cards: readonly Nic[], nicLayout: NicLayout, taps: readonly Tap[]): Promise<void> {
    const { record, save } = this.#options;
    const machine = record()?.machine;
    if (machine?.hardware === undefined) return;
    const nics = cards.toSorted((a, b) => nicNumber(a.name) - nicNumber(b.name));
    await save({
      machine: { ...machine, nics, nicLayout, hardware: withCards(machine.hardware, nics) },
      taps: taps.filter((tap) => nics.some(({ name }) => name === tap.nic)),
    });
  }
}
