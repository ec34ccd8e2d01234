// When a host may be switched off, and what the status says of its agent. The tests call `switchOff` in HA's place.

import { expect, it } from 'vitest';
import { createHa } from '../../../../src/ha/ha.ts';
import type { HaOptions } from '../../../../src/ha/options.ts';
import { fenceTimings } from '../../../../src/model/ha/fence-agent.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, type ClusterOptions } from '../../../support/cluster.ts';

const { agreementMs, promiseMs, checkIntervalMs } = fenceTimings;
const login = { agent: 'fence_redfish', username: 'fence', password: 'secret' } as const;
const name = (number: number) => hostId(`h${number}`);

/** Each host has an agent, and has been up for long enough to agree. */
async function fenced(options: Partial<ClusterOptions> = {}) {
  const given = new Map<string, HaOptions>();
  const parts = () => ({ createHa: (it: HaOptions) => (given.set(it.self, it), createHa(it)) });
  const cluster = await Cluster.started({ hosts: 3, hostPrefix: 'h', parts, ...options });
  const admin = () => cluster.machine('h1').manager.fenceAgents;
  const set = (host: string, address = host) =>
    cluster.wait(admin().set(host, { ...login, address }));
  for (const machine of cluster.machines) await set(machine.name);
  await cluster.run(promiseMs);
  const networks = [cluster.world.storageNetwork, cluster.world.haNetwork];
  const switchOff = (by: number, host: number) =>
    given.get(name(by))!.fenceAgents!.switchOff(name(host));
  return {
    cluster,
    admin,
    set,
    switchOff,
    attempt: (by: number, host: number) => cluster.wait(switchOff(by, host)),
    powered: () => cluster.machines.flatMap((it) => (it.virtual.isPowered ? it.name : [])),
    /** Heals all else, and waits until the hosts have noticed. */
    async cut(side: number[], others: number[], on = networks) {
      for (const network of networks) network.healAll();
      for (const network of on)
        for (const [a, b] of side.flatMap((one) => others.map((other) => [one, other] as const))) {
          network.cut(name(a), name(b));
          network.cut(name(b), name(a));
        }
      await cluster.run(6000);
    },
    warnings: () =>
      cluster
        .machine('h1')
        .manager.status()
        .warnings.flatMap(({ code, text }) => (code === 'fence-agent-failing' ? text : [])),
  };
}

it('lets only the side with most hosts switch the other off', async () => {
  const { cluster, cut, attempt, powered } = await fenced({ hosts: 5 });
  await cut([1, 2], [3, 4, 5]);
  await expect(attempt(1, 3)).rejects.toThrow('Only 2 of 5 hosts agree');
  await attempt(3, 1);
  await attempt(3, 2);
  expect(powered()).toEqual(['h3', 'h4', 'h5']);
  const events = cluster.machine('h3').manager.events();
  expect(events.filter(({ type }) => type === 'host.switchedOff')).toHaveLength(2);
});

it('switches nothing off in an even split', async () => {
  const { cut, attempt } = await fenced({ hosts: 4 });
  await cut([1, 2], [3, 4]);
  await expect(attempt(1, 3)).rejects.toThrow('Only 2 of 4');
  await expect(attempt(3, 1)).rejects.toThrow('Only 2 of 4');
});

it('counts a witness', async () => {
  const { cut, attempt, powered } = await fenced({ witnesses: ['h3'] });
  await cut([2], [1, 3]);
  await attempt(1, 2);
  expect(powered()).toEqual(['h1', 'h3']);
});

it('spares a host that any host hears on either network', async () => {
  const { cluster, cut, attempt } = await fenced({ hosts: 5 });
  for (const network of [cluster.world.haNetwork, cluster.world.storageNetwork]) {
    await cut([2], [1, 3, 4, 5], [network]);
    await expect(attempt(1, 2)).rejects.toThrow('h1 still hears h2');
  }
  await cut([2], [1, 3, 4]);
  await expect(attempt(1, 2)).rejects.toThrow('h5 still hears h2');
});

it('spares a host that returns from an outage some seconds after the others', async () => {
  const { cluster, cut, switchOff, powered } = await fenced();
  await cut([2], [1, 3]);
  const outcome = switchOff(1, 2).catch(String);
  await cluster.run(agreementMs / 2);
  await cut([], []);
  expect(await cluster.wait(outcome)).toMatch(/still hears h2/);
  expect(powered()).toHaveLength(3);
});

it.each([
  ['remembers its promise', false],
  ['has forgotten its promise in a restart', true],
])('does not change sides while an agent may run, if a host %s', async (_, restarts) => {
  const { cluster, cut, attempt, powered } = await fenced();
  cluster.machine('h2').virtual.isControllerUp = false;
  await cut([2], [1, 3]);
  await expect(attempt(1, 2)).rejects.toThrow('h1 cannot switch h2 off');
  if (restarts) cluster.machine('h3').virtual.restartDaemon();
  await cut([1], [2, 3]);
  await expect(attempt(2, 1)).rejects.toThrow('Only 1 of 3');
  await cluster.run(promiseMs);
  await attempt(2, 1);
  expect(powered()).toEqual(['h2', 'h3']);
});

it('serves a caller only with an agent that was started after its call', async () => {
  const { cluster, cut, switchOff, powered } = await fenced();
  await cut([2], [1, 3]);
  const first = switchOff(1, 2);
  await cluster.run(1000);
  expect(switchOff(1, 2)).toBe(first);
  await cluster.until(() => powered().length === 2, 2 * agreementMs, 50);
  const late = switchOff(1, 2);
  expect(late).not.toBe(first);
  await cluster.wait(Promise.all([first, late]));
});

it('warns of an agent that stops answering, until it answers again', async () => {
  const { cluster, admin, warnings } = await fenced();
  expect(warnings()).toEqual([]);
  cluster.machine('h2').virtual.isControllerUp = false;
  await cluster.run(checkIntervalMs);
  expect(warnings()).toEqual([expect.stringMatching(/agent of h2 does not work.*does not answer/)]);
  cluster.machine('h2').virtual.isControllerUp = true;
  expect(await cluster.wait(admin().test('h2'))).toMatchObject({ problem: null });
  expect(warnings()).toEqual([]);
});

it('takes no proof from the controller of another machine', async () => {
  const { cluster, admin, set, cut, attempt, warnings } = await fenced({ hosts: 5 });
  await expect(set('h2', 'h5')).rejects.toThrow('That controller is the one of h5');
  await cluster.wait(admin().remove('h5'));
  cluster.machine('h5').crash();
  await cluster.run(6000);
  expect((await set('h2', 'h5')).problem).toMatch(/controls another machine/);

  await cut([2], [1, 3, 4]);
  await cluster.wait(admin().test('h2'));
  await expect(attempt(1, 2)).rejects.toThrow('controls another machine');
  expect(warnings()).toHaveLength(1);
  await set('h2');
  await attempt(1, 2);
});

it('warns that two hosts can never use their agents', async () => {
  const { warnings } = await fenced({ hosts: 2 });
  expect(warnings()).toEqual(Array(2).fill(expect.stringContaining('is never used')));
});
