// A device whose files can not be listed, beside one that is not used: what goes wrong with both is heard by who asked.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import type { Peer } from '../../../../src/peer/peer.ts';
import { DiskError, type LocalDisk } from '../../../../src/ports/disk.ts';
import { Scrubs } from '../../../../src/storage/component/scrub/scrubs.ts';
import { createComponentStore } from '../../../../src/storage/component/store.ts';
import type { Device } from '../../../../src/storage/devices/pool.ts';
import { SilentLog } from '../../../support/silent-log.ts';
import { unhandledIn } from '../../../support/unhandled.ts';
import { VirtualClock } from '../../../support/virtual-ports.ts';

const list = async () => {
  await Promise.resolve();
  throw new DiskError('failed', 'EIO');
};
const main: Device = {
  name: 'main',
  problem: 'a sync has failed',
  disk: { list } as unknown as LocalDisk,
  components: new Set(),
};
const second: Device = {
  name: 'second',
  problem: 'it is not there any more',
  get disk(): LocalDisk {
    throw new DiskError('failed', 'it is not there any more');
  },
  components: new Set(),
};

it('is no error that nobody handles', async () => {
  const store = createComponentStore({
    floor: () => 0,
    probe: { reached() {} },
    peer: { self: hostId('h1'), on() {} } as unknown as Peer,
    pool: {
      devices: [main, second],
      holding: () => main,
      isComplete: () => true,
      named: () => main,
      onChange() {},
    },
    clock: new VirtualClock(),
    log: new SilentLog(),
    incarnation: 1,
    scrubs: new Scrubs(),
    scrubIntervalMs: 1e9,
    timeoutMs: 2000,

    onBadBlock() {},
    isDeleted: () => false,
    diskOf: () => null,
    freeBytesForReplicas: () => 0,
  });
  const asked = () => expect(store.objects()).rejects.toThrow(DiskError);
  expect(await unhandledIn(asked)).toEqual([]);
});
