// Tests when a finisher may make states at voters: what is left of a VM must suffice, and what is left of a removed one
// must not.

import { expect, it } from 'vitest';
import { h1, h2, h3, h4, h5, h6 } from '../../../test/support/numbered-hosts.ts';
import {
  object,
  type RegisterCluster,
  startedCluster,
} from '../../../test/support/register-cluster.ts';
import { TestDisk } from '../../../test/support/virtual-ports.ts';
import { type HostId, revision, type StoreId } from '../../model/ids.ts';
import type { NamespaceRecord, ObjectRecord, Tombstone } from '../../model/record.ts';

/** Makes the record of a joint change, as `changeVoting` does. */
const joint = (hosts: RegisterCluster, joining: readonly HostId[]) => {
  const added = joining.map((host) => ({
    host,
    store: hosts.registers(host).store as StoreId,
    joined: 5,
  }));
  return (current: NamespaceRecord): NamespaceRecord => ({
    ...current,
    votersChanged: true,
    nextVoters: [...current.voters, ...added],
  });
};

const second = ({ nextVoters, ...rest }: NamespaceRecord): NamespaceRecord => ({
  ...rest,
  voters: nextVoters ?? rest.voters,
});

/** Does what directories do at a start: everything that any host knows to be committed is told to all. */
function tellDirectories(hosts: RegisterCluster) {
  const known = [...hosts.running.values()].flatMap(({ registers }) => registers.committed());
  for (const { registers } of hosts.running.values())
    for (const { record, ballot } of known) registers.learn(record, ballot);
  return known.length;
}

it('a VM with five voters is not lost with two, where one of the others missed its making', async () => {
  const hosts = await startedCluster({ hosts: 6 });
  hosts.crash(h3);
  await hosts.clock.run(10);
  await hosts.create(h1);
  for (const edit of [joint(hosts, [h4, h5]), second]) {
    const outcome = await hosts.clock.wait(hosts.change(h1, edit));
    expect(outcome.status).toBe('committed');
  }
  const last = await hosts.clock.wait(hosts.change(h1, (now) => ({ ...now, name: 'x' })));
  expect(last).toMatchObject({ status: 'committed', record: { voters: { length: 5 } } });
  for (const host of [h1, h2, h4, h5, h6]) hosts.crash(host);
  // Two of five stay away.
  for (const host of [h3, h4, h5, h6]) await hosts.startHost(host);
  tellDirectories(hosts);
  await hosts.clock.run(200_000);
  tellDirectories(hosts);
  await hosts.clock.run(1000);
  const { record, committed } = hosts.registers(h4).accepted(object) ?? {};
  expect({ committed, name: (record as NamespaceRecord).name }).toEqual({
    committed: true,
    name: 'x',
  });
});

it.each([[[h4]], [[h4, h5]]])(
  'a removed VM does not come back with a store that was to join (%s)',
  async (joining) => {
    const hosts = await startedCluster({ hosts: 6 });
    await hosts.create(h1);
    await hosts.clock.wait(hosts.change(h6, (now) => ({ ...now, name: 'x' })));
    await hosts.clock.run(2000);
    // Only host-4 hears of the joint record.
    for (const host of [h1, h2, h3, h5]) hosts.network.cut(h6, host);
    void hosts.change(h6, joint(hosts, joining));
    await hosts.clock.until(() => hosts.registers(h4).accepted(object)?.durable === true);
    hosts.crash(h6);
    hosts.crash(h4);
    hosts.network.healAll();
    const former = hosts.disk(h4);
    hosts.disks.set(h4, new TestDisk(hosts.clock));
    await hosts.startHost(h4);
    await hosts.startHost(h6);
    await hosts.clock.run(2000);
    const bury = (current: ObjectRecord | null) => {
      const { id, vm, policy, voters, votersChanged } = current as NamespaceRecord;
      const tombstone: Tombstone = {
        kind: 'tombstone',
        id,
        vm,
        policy,
        voters,
        endsVm: true,
        revision: revision(99),
        ...(votersChanged === true ? { votersChanged } : {}),
      };
      return { write: tombstone };
    };
    const buried = await hosts.clock.wait(
      hosts.propose(h1, { object, voting: { voters: hosts.voters } }, bury),
    );
    if (buried.status !== 'committed') throw new Error('not buried');
    await hosts.clock.run(100_000);
    // This is everything that `tombstones.confirm` asks of the registers.
    expect(buried.record.votersChanged).toBe(undefined);
    for (const host of hosts.hosts)
      expect(hosts.registers(host).hasNothingBut(object, buried.ballot)).toBe(true);
    const entry = { object, dropped: true, vm: buried.record.vm };
    for (const host of hosts.hosts) hosts.registers(host).forget(entry, () => undefined);
    await hosts.clock.run(2000);
    // All hosts start again, host-4 with its former device.
    for (const host of hosts.hosts) hosts.crash(host);
    hosts.disks.set(h4, former);
    for (const host of hosts.hosts) await hosts.startHost(host);
    expect(tellDirectories(hosts)).toBe(0);
    await hosts.clock.run(60_000);
    // host-4 is away once more, for a little longer than a minute.
    hosts.crash(h4);
    await hosts.clock.run(90_000);
    await hosts.startHost(h4);
    await hosts.clock.run(60_000);
    const live = [h1, h2, h3].map((host) => hosts.registers(host).accepted(object)?.record.kind);
    expect(live).toEqual([undefined, undefined, undefined]);
  },
);
