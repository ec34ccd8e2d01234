// Ends the live restores of a step. The guest of each must have begun at the instant of its backup, and read no wrong block.

import assert from 'node:assert/strict';
import type { Copies } from './copies.ts';
import { GuestWatch } from './guest.ts';
import type { Testbed } from './testbed.ts';

/** Leaves the VMs off, so that their disks are checked like those of other copies. */
export async function endLiveRestores(testbed: Testbed, copies: Copies): Promise<void> {
  const { client, hosts } = testbed;
  for (const [name, instant] of copies.live.splice(0)) {
    const made: { guest?: GuestWatch } = {};
    await testbed.until(`${name} is restored and writes, or was not created`, async () => {
      const vm = (await client.vms()).find((one) => one.name === name);
      if (vm === undefined) return null;
      if (vm.power === 'off' && vm.protection.status !== 'protected')
        await client.call('POST /v1/vms/:vm/start', { vm: name });
      made.guest ??= new GuestWatch(hosts, vm.id);
      const { guest } = made;
      const isFirstLook = guest.reports === 0;
      const { reports } = guest;
      guest.poll();
      assert(guest.period.errors.length === 0, `no-lost-write: ${name}: ${guest.period.errors[0]}`);
      if (vm.spec.snapshots?.length) return JSON.stringify(vm.liveRestore ?? 'it is being merged');
      return isFirstLook || guest.reports === reports ? 'its guest does not write' : null;
    });
    if (made.guest === undefined) continue;
    const { lowestRound, period } = made.guest;
    assert(lowestRound >= instant.minRound, `no-lost-write: ${name} was at round ${lowestRound}`);
    await client.call('POST /v1/vms/:vm/stop', { vm: name, body: { force: true } });
    // The period ends two rounds after the last one that was reported.
    const rounds = { minRound: period.maxRound - 2, maxRound: Number.POSITIVE_INFINITY };
    copies.vms.set(name, { ...instant, ...rounds });
  }
}
