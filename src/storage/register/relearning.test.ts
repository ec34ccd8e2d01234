// The rules by which a voter gets its votes back, each in the situation that needs it.

import { expect, it } from 'vitest';
import {
  object,
  type RegisterCluster,
  startedCluster,
} from '../../../test/support/register-cluster.ts';
import { type HostId, objectId } from '../../model/ids.ts';
import type { NamespaceRecord, Voter } from '../../model/record.ts';

type Five = [HostId, HostId, HostId, HostId, HostId];

async function created(): Promise<[RegisterCluster, ...Five]> {
  const cluster = await startedCluster();
  await cluster.create();
  return [cluster, ...(cluster.hosts as Five)];
}

async function change(
  cluster: RegisterCluster,
  host: HostId,
  edit: (current: NamespaceRecord) => NamespaceRecord,
): Promise<void> {
  expect((await cluster.clock.wait(cluster.change(host, edit))).status).toBe('committed');
  await cluster.clock.run(20);
}

async function relearned(cluster: RegisterCluster, host: HostId): Promise<void> {
  await cluster.clock.until(() => cluster.relearning.get(host)?.isDone === true, 10_000);
  await cluster.startHost(host);
}

const recordAt = (cluster: RegisterCluster, host: HostId) =>
  cluster.registers(host).accepted(object)?.record;

it('relearns a record that only one other voter has', async () => {
  const [cluster, first, second, third] = await created();
  cluster.crash(first);
  await change(cluster, third, (current) => ({ ...current, name: 'new' }));
  await cluster.startHost(first);
  await cluster.loseVotes(second);
  await relearned(cluster, second);
  expect(recordAt(cluster, second)).toMatchObject({ name: 'new' });
});

it('relearns a record that no host knows to be chosen', async () => {
  const [cluster, first, second, third, fourth] = await created();
  cluster.crash(first);
  void cluster.change(fourth, (current) => ({ ...current, name: 'new' }));
  const isAccepted = (host: HostId) => (recordAt(cluster, host) as NamespaceRecord).name === 'new';
  while (![second, third].every(isAccepted)) await cluster.clock.run(0.05);
  cluster.crash(fourth);
  await cluster.clock.run(5);
  await cluster.startHost(first);
  await cluster.loseVotes(second);
  await cluster.startHost(fourth);
  await relearned(cluster, second);
  expect(recordAt(cluster, second)).toMatchObject({ name: 'new' });
});

it('waits for the changes that other hosts have begun', async () => {
  const [cluster, first, second, third, , fifth] = await created();
  for (const host of [second, third]) cluster.disk(host).syncsAtMs = cluster.clock.now() + 200;
  const changed = cluster.change(first, (current) => ({ ...current, name: 'new' }));
  await cluster.loseVotes(fifth);
  await cluster.clock.run(100);
  expect(cluster.relearning.get(fifth)?.isDone).toBe(false);
  await cluster.clock.wait(changed);
  await relearned(cluster, fifth);
});

it('waits for a host that cannot tell which votes it has seen', async () => {
  const [cluster, first, second] = await created();
  const [, , , fourth, fifth] = cluster.hosts as Five;
  cluster.crash(first);
  for (const host of [fourth, fifth]) await cluster.loseVotes(host);
  await cluster.startHost(first);
  await cluster.clock.run(100);
  expect([...cluster.relearning.values()].map(({ isDone }) => isDone)).toEqual([false, false]);
  await change(cluster, second, (current) => ({ ...current, name: 'new' }));
});

it('keeps a state as a former voter, for a host that still takes it for a voter', async () => {
  const [cluster, first, second, , fourth, fifth] = await created();
  const replaceThirdBy = async (host: HostId, joined: number) => {
    const voter = { host, store: cluster.registers(host).store, joined } as Voter;
    const voters = cluster.voters.with(2, voter);
    await change(cluster, first, (current) => ({ ...current, nextVoters: voters }));
    await change(cluster, first, ({ nextVoters: _, ...rest }) => ({ ...rest, voters }));
  };
  await replaceThirdBy(fourth, 2);
  cluster.crash(second);
  await replaceThirdBy(fifth, 3);
  await cluster.startHost(second);
  await cluster.loseVotes(fourth);
  await relearned(cluster, fourth);
  expect(recordAt(cluster, fourth)?.voters[2]?.host).toBe(fifth);
});

it('relearns more objects than one page lists', async () => {
  const cluster = await startedCluster({ hosts: 3 });
  const [first, second] = cluster.hosts as Five;
  const ballot = {
    counter: 1,
    host: first,
    incarnation: cluster.running.get(first)!.journal.superblock.state.incarnation,
  };
  const count = 260;
  for (let index = 0; index < count; index += 1) {
    const record = { ...cluster.record(''), id: objectId(`object-${index}`) };
    for (const host of cluster.hosts) cluster.registers(host).learn(record, ballot);
  }
  await cluster.loseVotes(second);
  await relearned(cluster, second);
  expect(cluster.registers(second).count).toBe(count);
});

it('gets a record from the voters, also through a host that knows an older one', async () => {
  const [cluster, first, , , fourth, fifth] = await created();
  await change(cluster, fourth, (current) => ({ ...current, name: 'old' }));
  await change(cluster, first, (current) => ({ ...current, name: 'new' }));
  const { peer } = cluster.running.get(fifth) ?? expect.fail('it is not running');
  const reply = peer.ask(fourth, 'register.reread', cluster.target, 1000);
  expect(await cluster.clock.wait(reply)).toMatchObject({ record: { name: 'new' } });
});
