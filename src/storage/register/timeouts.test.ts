// Tests changes of records on whole hosts whose disks are all slow. A journal takes 600 ms for a batch, so a message
// that arrives during another batch is answered later than a voter is usually given.

import { describe, expect, it } from 'vitest';
import { type RegisterCluster, startedCluster } from '../../../test/support/register-cluster.ts';
import { type HostId, hostId, storeId } from '../../model/ids.ts';
import { timings } from '../../model/limits.ts';
import { VoterTimeouts } from './timeouts.ts';

async function slowCluster(seed: number): Promise<RegisterCluster> {
  const hosts = await startedCluster({ seed });
  await hosts.create();
  await hosts.clock.run(1000);
  for (const disk of hosts.disks.values()) disk.latencyMs = () => 300;
  // This change lets all hosts know how slow the disks are.
  await hosts.clock.wait(hosts.change(hostId('host-1'), (current) => current));
  await hosts.clock.run(1000);
  return hosts;
}

describe('changes of records on slow disks', () => {
  it('are made, one after the other', async () => {
    const hosts = await slowCluster(1);
    for (const host of [...hosts.hosts, ...hosts.hosts]) {
      const change = hosts.change(host, (current) => ({ ...current, name: `${current.name}x` }));
      expect(await hosts.clock.wait(change)).toMatchObject({ status: 'committed' });
    }
  });

  it('are made where two hosts want them at the same time', async () => {
    for (let seed = 1; seed <= 20; seed += 1) {
      const hosts = await slowCluster(seed);
      const changes = hosts.hosts.slice(3).map((host) => hosts.change(host, (current) => current));
      for (const change of changes) {
        expect(await hosts.clock.wait(change), `seed ${seed}`).toMatchObject({
          status: 'committed',
        });
      }
    }
  });
});

describe('timeouts', () => {
  const [quick, slow, stuck] = ['quick', 'slow', 'stuck'].map(hostId) as [HostId, HostId, HostId];
  const commitMs = new Map([
    [slow, 600],
    [stuck, 1_000_000],
  ]);
  const timeouts = new VoterTimeouts(timings, (host) => commitMs.get(host) ?? 0);

  it('gives a voter the time that its journal takes, and no more than half of a change', () => {
    expect(timeouts.answerMs(quick)).toBe(timings.registerTimeoutMs);
    expect(timeouts.answerMs(slow)).toBe(2 * timings.registerTimeoutMs);
    expect(timeouts.answerMs(stuck)).toBe(timings.changeTimeoutMs / 2);
  });

  it('does not wait for a voter without which there is a majority', () => {
    const voters = [quick, stuck, quick].map((host) => ({ host, store: storeId('s'), joined: 1 }));
    expect(timeouts.finishAfterMs(voters)).toBe(timings.finishAfterMs);
    expect(timeouts.finishAfterMs(voters.slice(0, 2))).toBe(timings.changeTimeoutMs / 2);
  });
});
