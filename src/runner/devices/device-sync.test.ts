import { expect, it } from 'vitest';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { HoldfastError } from '../../model/errors.ts';
import { newHardware, withCards } from '../../model/vm/hardware.ts';
import { specOf, withSpec } from '../../model/vm/vm.ts';
import { Jobs } from '../../ports/jobs.ts';
import { activeSpec, changedSpec } from '../../storage/objects/spec-change.ts';
import { DeviceSync } from './device-sync.ts';

const card = (name: string, model = 'virtio') => ({ name, model, mac: name, user: true });
const hardware = {
  ...newHardware('q35', 'qemu64', { disks: [], nics: ['nic0'] }),
  spareNicPorts: 2,
};

/** A running VM's record, and a guest that releases no card by itself. */
function running() {
  const clock = new VirtualClock();
  const first = {
    name: 'web',
    boot: 'counter',
    hardware,
    nics: [card('nic0')],
    disks: [{ name: 'disk0' }],
  };
  let record = {
    lifecycle: 'ready',
    lock: { holder: 'h1', epoch: 1 },
    metadata: {},
    disks: [],
    files: { 'vm.json': JSON.stringify(first) },
  };
  const view = (spec = specOf(record)) => ({
    name: 'web',
    spec,
    activeSpec: activeSpec(record, spec),
  });
  const storage = {
    vm: () => view(),
    getMetadata: (service, key) => ({ values: [{ value: record.metadata[service][key] }] }),
    async setMetadata(_vm, service, key, value) {
      record = { ...record, metadata: { ...record.metadata, [service]: { [key]: value } } };
    },
  };
  const guest = { nics: first.nics, limits: {}, isMigrating: false, lacking: [], isFull: false };
  const devices = {
    async setDiskLimits(limits) {
      guest.limits = limits;
      return true;
    },
    nics: async () => guest.nics,
    async addNic(nic) {
      if (nic.model === 'e1000e' || guest.isFull)
        throw new HoldfastError('guest-failed', 'no port');
      guest.nics = [...guest.nics, nic];
    },
    async removeNic() {},
  };
  const events: string[] = [];
  const log = {
    debug: events.push.bind(events),
    info: events.push.bind(events),
    error: events.push.bind(events),
  };
  const sync = new DeviceSync(
    { storage, clock, log, jobs: new Jobs({ clock, log }), emit: (type) => events.push(type) },
    {
      vm: { vm: 'web', epoch: 1, name: 'web' },
      devices,
      size: { sync: async () => true },
      track: (change) => change,
      isOver: () => false,
      stall: () => null,
      onLacking: (nics) => void (guest.lacking = nics),
      mustWait: () => guest.isMigrating,
    },
  );
  return {
    guest,
    sync,
    events,
    view,
    change(nics, disks = first.disks) {
      record = changedSpec(record, (spec) => ({
        ...spec,
        nics,
        disks,
        hardware: withCards(hardware, nics),
      }));
    },
    setPolicy(policy) {
      record = withSpec(record, { disks: [{ name: 'disk0', policy }] });
    },
    async go(ms: number) {
      for (let gone = 0; gone < ms; gone += 100) {
        clock.advance(100);
        for (let turn = 0; turn < 40; turn += 1) await Promise.resolve();
      }
    },
  };
}

it('completes a change that met a migration, without being asked again', async () => {
  const { guest, events, view, change, go } = running();
  guest.isMigrating = true;
  change([card('nic0'), card('nic1')], [{ name: 'disk0', limits: { iops: 7 } }]);
  await go(2500);
  expect(guest.nics).toHaveLength(1);
  guest.isMigrating = false;
  await go(4500);
  expect(guest).toMatchObject({ nics: [{}, { name: 'nic1' }], limits: { disk0: { iops: 7 } } });
  expect(view().activeSpec).toEqual(view().spec);
  expect(events).toEqual(['vm.nicAttached']);
});

it("follows the limits of a disk's policy, which changes without a new version", async () => {
  const { guest, setPolicy, go } = running();
  await go(2500);
  setPolicy({ limits: { iops: 7 } });
  await go(2500);
  expect(guest.limits).toEqual({ disk0: { iops: 7 } });
  setPolicy({});
  await go(2500);
  expect(guest.limits).toEqual({});
});

it('says what the guest has not got, and notices a card that is released late', async () => {
  const { guest, sync, events, view, change, go } = running();
  change([card('nic1', 'e1000e')]);
  const problems = sync.sync(1000);
  await go(1500);
  expect(await problems).toEqual([
    expect.stringContaining('has not released nic0 within 1 s'),
    'nic1 is added at the next start: no port.',
  ]);
  expect(view().activeSpec.nics).toEqual([card('nic0')]);
  guest.nics = [];
  await go(2500);
  expect(view().activeSpec.nics).toBeUndefined();
  expect(events).toEqual(['vm.nicDetached']);
});

it('gives back a card that the guest has let go of, or says that it cannot', async () => {
  const { guest, sync, events, go } = running();
  await go(4500);
  guest.nics = [];
  sync.onDeviceLeft();
  await go(4500);
  expect([guest.nics, guest.lacking, events]).toEqual([[card('nic0')], [], ['vm.nicAttached']]);
  Object.assign(guest, { nics: [], isFull: true });
  sync.onDeviceLeft();
  await go(4500);
  expect(guest.lacking).toEqual(['nic0']);
});
