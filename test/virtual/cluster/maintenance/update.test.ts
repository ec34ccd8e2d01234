// `cluster update`, on machines whose script restarts the daemon, as the package does, and then asks for a reboot.

import { expect, it } from 'vitest';
import { secondRestartTexts, updateLimits } from '../../../../src/model/ha/update.ts';
import type { ScriptState } from '../../../../src/ports/host-software.ts';
import { addPool } from '../../../support/device-pools.ts';
import { seedCount, slowHeartbeats } from '../../../support/effort.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';
import { QuietCluster } from './fixture.ts';

/** The operating system of one machine. */
class System {
  boots = 0;
  runs: string[] = [];
  state: ScriptState = 'lost';
  exitStatus = 0;
  needsReboot = false;
  comesBack = true;
  lockedAfterReboot: string[] = [];
  /** The guests that the machine had at each script and reboot. */
  guestsSeen: string[] = [];
  readonly #cluster: QuietCluster;
  readonly #machine;

  constructor(cluster: QuietCluster, machine) {
    this.#cluster = cluster;
    this.#machine = machine;
    machine.software = () => ({
      bootId: String(this.boots),
      means: async () => ({ script: null, problem: null, canReboot: true }),
      runScript: async (run) => this.#run(run),
      output: async () => '',
      rebootReason: async () => (this.needsReboot ? 'a new kernel' : null),
      lockedVolumes: async () => (this.boots > 0 ? this.lockedAfterReboot : []),
      oldGuests: async () => [],
      reboot: async () => this.#after(500, () => this.reboot()),
    });
  }

  reboot(): void {
    this.#look();
    this.#machine.cutPower();
    Object.assign(this, { boots: this.boots + 1, needsReboot: false });
    if (this.state === 'running') this.state = 'lost';
    if (this.comesBack) this.#after(8000, () => this.#machine.powerOn());
  }

  #run(run: string): ScriptState {
    if (this.runs.includes(run)) return this.state;
    this.#look();
    this.runs.push(run);
    this.state = 'running';
    this.#after(2000, () => this.#machine.restartDaemon());
    this.#after(5000, () => {
      this.state = { status: this.exitStatus };
      this.needsReboot = this.exitStatus === 0;
    });
    return this.state;
  }

  #look(): void {
    const guests = [...this.#machine.guests.values()].filter(({ state }) => state === 'running');
    this.guestsSeen.push(...guests.map(({ name }) => name));
  }

  #after(delayMs: number, action: () => void): void {
    const { boots } = this;
    this.#cluster.world.time.after(delayMs, () => void (boots === this.boots && action()));
  }
}

async function started(options = {}) {
  const cluster = new QuietCluster({ hosts: 3, writeIntervalMs: 2000, ...options });
  const systems = cluster.machines.map(({ virtual }) => new System(cluster, virtual));
  await cluster.start();
  await cluster.runVm('web', 1);
  await cluster.runVm('db', 2);
  const anyHost = () => cluster.machines.find(({ host }) => host !== null).manager;
  const status = () => cluster.wait(anyHost().update.status());
  const progress = (number: number) =>
    cluster.machine(`host-${number}`).host?.settings.get('updateProgress', `host-${number}`);
  /** Lets time pass until no host is at work. */
  async function settled(limitMs = 200_000) {
    for (const endMs = cluster.now() + limitMs; cluster.now() < endMs; await cluster.run(3000)) {
      const now = await status();
      if (!['running', 'pausing', 'cancelling'].includes(now.state)) return now;
    }
    throw new Error(`still at work: ${JSON.stringify(await status())}`);
  }
  const untilStep = (number: number, step: string) =>
    cluster.until(() => progress(number)?.step === step, 100_000, 50);
  const inMaintenance = () =>
    anyHost()
      .hosts()
      .filter((it) => it.maintenance)
      .map((it) => it.name);
  const failures = () =>
    cluster.machines
      .flatMap(({ events }) => events)
      .flatMap(({ type, text }) => (type === 'update.failed' ? text : []));
  return { cluster, systems, settled, untilStep, inMaintenance, failures };
}

const done = (name: string) => ({ name, step: 'done', hasRebooted: true });

it('takes each host through its script and a reboot, and no guest notices', async () => {
  const { cluster, systems, settled, inMaintenance } = await started();
  await cluster.wait(cluster.at(2).update.begin({}));
  await expect(cluster.wait(cluster.at(3).update.begin({}))).rejects.toThrow('another update');
  expect(await settled()).toMatchObject({
    state: 'done',
    hosts: [done('host-3'), done('host-1'), done('host-2')],
  });
  expect(systems.map(({ runs, boots }) => [runs.length, boots])).toEqual(Array(3).fill([1, 1]));
  expect(systems.flatMap(({ guestsSeen }) => guestsSeen)).toEqual([]);
  expect(['web', 'db'].map((vm) => [cluster.running(vm), cluster.boots(vm)])).toEqual([
    [['host-1'], 1],
    [['host-2'], 1],
  ]);
  const types = cluster.machines.flatMap(({ events }) => events.map(({ type }) => type));
  expect(types.filter((type) => /paused|^update\.f/.test(type))).toEqual(['update.finished']);
  expect(inMaintenance()).toEqual([]);
});

it('restarts a VM with a PCI device only if that is allowed, and waits until it runs again', async () => {
  const { cluster, systems, settled } = await started();
  await addPool(cluster, 'nic', 'nic', ['host-1']);
  await cluster.runVm('router', 1, { pci: ['nic'], protected: false });
  const request = { hosts: ['host-1'], reboot: 'never' } as const;
  expect(await cluster.wait(cluster.at(2).update.plan(request))).toMatchObject({
    hosts: [{ stuck: [], restarts: [{ name: 'router', to: null }] }],
    refusals: ['router can leave host-1 only by a restart (--allow-restart accepts that)'],
  });
  await cluster.wait(cluster.at(2).update.begin({ ...request, allowRestart: true }));
  expect(await settled()).toMatchObject({ state: 'done' });
  expect([cluster.running('router'), cluster.boots('router')]).toEqual([['host-1'], 2]);
  expect(systems[0].guestsSeen).toEqual([]);
});

it('says which VMs with a device it restarts more than once', async () => {
  const { cluster, settled } = await started();
  await addPool(cluster, 'nic', 'nic', ['host-1', 'host-2']);
  await cluster.runVm('router', 1, { pci: ['nic'] });
  const { update } = cluster.at(3);
  const told = async (...numbers: number[]) => {
    const plan = await cluster.wait(update.plan({ hosts: numbers.map((it) => `host-${it}`) }));
    return secondRestartTexts(plan.hosts);
  };
  const again = 'VM router is restarted again in the turn of host-2';
  expect(await told(2, 1, 3)).toEqual([]);
  expect(await told(1, 2, 3)).toEqual([`${again}, and may be in later turns too.`]);
  expect(await told(1, 2)).toEqual([`${again}.`]);
  const hosts = ['host-1', 'host-2'];
  await cluster.wait(update.begin({ hosts, reboot: 'never', allowRestart: true }));
  expect(await settled()).toMatchObject({ state: 'done' });
  expect([cluster.running('router'), cluster.boots('router')]).toEqual([['host-1'], 3]);
});

it('stops at a script that fails, keeps its host empty, and goes on when resumed', async () => {
  const { cluster, systems, settled, inMaintenance, failures } = await started();
  systems[0].exitStatus = 100;
  await cluster.wait(cluster.at(3).update.begin({ hosts: ['host-1', 'host-2'], reboot: 'never' }));
  expect(await settled()).toMatchObject({
    state: 'failed',
    problem: expect.stringContaining('status 100'),
    nextStep: expect.stringContaining('update log host-1'),
  });
  await cluster.run(20_000);
  expect(systems.map(({ runs }) => runs.length)).toEqual([1, 0, 0]);
  expect(failures()).toEqual([expect.stringContaining('status 100')]);
  expect(inMaintenance()).toEqual(['host-1']);
  expect(
    cluster
      .at(2)
      .status()
      .warnings.map(({ code }) => code),
  ).toContain('update-stopped');

  systems[0].exitStatus = 0;
  await cluster.wait(cluster.at(2).update.resume({}));
  expect(await settled()).toMatchObject({ state: 'done' });
  expect(systems.map(({ runs, boots }) => [runs.length, boots]).join(' ')).toBe('2,0 1,0 0,0');
  expect(cluster.running('web')).toEqual(['host-1']);
});

it('pauses after a host whose script has begun, and undoes a turn that is cancelled earlier', async () => {
  const { cluster, systems, settled, untilStep, inMaintenance } = await started();
  await cluster.wait(cluster.at(3).update.begin({ hosts: ['host-1', 'host-2'] }));
  await untilStep(1, 'installing');
  expect(await cluster.wait(cluster.at(3).update.pause())).toMatchObject({ state: 'pausing' });
  expect(await settled()).toMatchObject({ state: 'paused', hosts: [done('host-1'), {}] });

  await cluster.wait(cluster.at(1).update.resume({}));
  await cluster.until(() => inMaintenance().length > 0, 20_000, 10);
  await cluster.wait(cluster.at(1).update.cancel());
  expect(await settled()).toMatchObject({ state: 'cancelled' });
  await cluster.untilOn('db', 'host-2');
  expect([inMaintenance(), systems[1].runs]).toEqual([[], []]);
  await expect(cluster.wait(cluster.at(1).update.resume({}))).rejects.toThrow('No update');
});

it('names what would be interrupted, and interrupts only that when it is allowed', async () => {
  const { cluster, systems, settled } = await started();
  await cluster.runVm('tied', 1, { affinity: { hosts: ['host-1'], required: true } });
  const policy = { failuresToTolerate: 0, stripes: 1 };
  await cluster.runVm('single', 2, { policy, hosts: ['host-2'] });
  await cluster.wait(cluster.at(2).stopVm('single', { force: true }));
  const plan = await cluster.wait(cluster.at(3).update.plan({}));
  expect(plan.hosts).toMatchObject([
    { name: 'host-2', stuck: [], blockers: [expect.stringContaining('single'), expect.anything()] },
    { name: 'host-1', vms: 2, stuck: [{ name: 'tied' }], blockers: [] },
    { name: 'host-3', vms: 0 },
  ]);
  await expect(cluster.wait(cluster.at(3).update.begin({}))).rejects.toThrow(/single.*tied/);

  await cluster.wait(cluster.at(3).update.begin({ allowDowntime: true }));
  expect(await settled(400_000)).toMatchObject({ state: 'done' });
  expect(systems.flatMap(({ guestsSeen }) => guestsSeen)).toEqual(['tied']);
  expect(['tied', 'web', 'db'].map((vm) => cluster.boots(vm))).toEqual([2, 1, 1]);
  expect(cluster.running('tied')).toEqual(['host-1']);
});

it('does not reboot while another host is down, even if downtime is allowed', async () => {
  const { cluster, systems, settled, untilStep } = await started({ hosts: 4 });
  await cluster.wait(cluster.at(4).update.begin({ hosts: ['host-1'], allowDowntime: true }));
  await untilStep(1, 'installing');
  cluster.machine('host-3').crash();
  await cluster.run(30_000);
  expect(systems[0].boots).toBe(0);
  expect((await cluster.wait(cluster.at(4).update.status())).hosts).toMatchObject([
    { step: 'rebooting', detail: expect.stringContaining('host-3 is down') },
  ]);
  await expect(cluster.wait(cluster.at(4).update.resume({ skip: ['host-1'] }))).rejects.toThrow(
    'host-1 is being updated',
  );
  await cluster.machine('host-3').boot();
  expect(await settled()).toMatchObject({ state: 'done', hosts: [done('host-1')] });
});

it('fails when a host stays away, and does not go on by itself when it returns', async () => {
  const { cluster, systems, settled, untilStep, failures } = await started({
    timings: slowHeartbeats,
  });
  await cluster.wait(cluster.at(1).stopVm('web', { force: true }));
  await cluster.wait(cluster.at(1).stopVm('db', { force: true }));
  systems[2].comesBack = false;
  await cluster.wait(cluster.at(1).update.begin({ hosts: ['host-3', 'host-2'] }));
  await untilStep(3, 'rebooting');
  await cluster.run(updateLimits.awayMs + 60_000);
  expect(await settled()).toMatchObject({
    state: 'failed',
    problem: expect.stringContaining('host-3 has been away'),
  });
  expect(failures()).toEqual([expect.stringContaining('host-3 has been away')]);
  await cluster.machine('host-3').boot();
  await cluster.run(10_000);
  expect(await settled()).toMatchObject({ state: 'failed' });
  expect(systems[1].runs).toEqual([]);
  await cluster.wait(cluster.at(1).update.resume({}));
  expect(await settled()).toMatchObject({ state: 'done' });
  expect(systems.map(({ runs }) => runs.length)).toEqual([0, 1, 1]);
});

it('stops before the next host if a volume stays locked, even one without replicas', async () => {
  const { cluster, systems, settled, untilStep } = await started({ timings: slowHeartbeats });
  await cluster.wait(cluster.at(1).stopVm('web', { force: true }));
  await cluster.wait(cluster.at(1).stopVm('db', { force: true }));
  systems[2].lockedAfterReboot = ['data'];
  await cluster.wait(cluster.at(1).update.begin({ hosts: ['host-3', 'host-2'] }));
  await untilStep(3, 'recovering');
  await cluster.run(updateLimits.faultMs);
  expect(await settled()).toMatchObject({
    state: 'failed',
    problem: expect.stringContaining('its encrypted volume data is locked'),
  });
  expect(systems[1].runs).toEqual([]);
  systems[2].lockedAfterReboot = [];
  await cluster.wait(cluster.at(1).update.resume({}));
  expect(await settled()).toMatchObject({ state: 'done' });
});

it('stays stopped when the host that has failed is removed', async () => {
  const { cluster, systems, settled, failures } = await started({ hosts: 4 });
  systems[3].exitStatus = 1;
  await cluster.wait(cluster.at(1).update.begin({ hosts: ['host-4', 'host-3'] }));
  await settled();
  cluster.machine('host-4').crash();
  await cluster.run(10_000);
  await cluster.wait(cluster.at(1).removeHost('host-4', { force: true }));
  await cluster.run(10_000);
  expect(await settled()).toMatchObject({ state: 'failed', problem: 'host-4 was removed' });
  expect(failures()).toContain('The update has stopped: host-4 was removed');
  expect(systems[2].runs).toEqual([]);
  await cluster.wait(cluster.at(1).update.resume({}));
  expect(await settled()).toMatchObject({ state: 'done', hosts: [done('host-3')] });
});

it('ends the maintenance that a cancelled update has left', async () => {
  const { cluster, systems, settled, inMaintenance } = await started();
  for (const exitStatus of [1, 0]) {
    systems[0].exitStatus = exitStatus;
    await cluster.wait(cluster.at(2).update.begin({ hosts: ['host-1'] }));
    if ((await settled()).state === 'failed') await cluster.wait(cluster.at(2).update.cancel());
    expect(inMaintenance()).toEqual(exitStatus === 0 ? [] : ['host-1']);
  }
});

it('lets one of two orders win that were given at the same moment', async () => {
  const { cluster, systems, settled, inMaintenance } = await started();
  const orders = [1, 2].map((n) => cluster.at(n).update.begin({ hosts: [`host-${n}`] }));
  await cluster.wait(Promise.allSettled(orders));
  expect(await settled()).toMatchObject({ state: 'done' });
  expect([systems[0].runs.length + systems[1].runs.length, inMaintenance()]).toEqual([1, []]);
});

const seeds = Array.from({ length: seedCount(1) }, (_, index) => index + 1);

it.each(seeds)('ends well after killed daemons, power cuts and pauses (seed %i)', async (seed) => {
  const { cluster, systems, settled, inMaintenance } = await started({ seed });
  const random = new SeededRandom(seed);
  const ask = (verb: string) => {
    const { manager } = random.pick(cluster.machines.filter(({ host }) => host !== null));
    return cluster.wait(manager.update[verb]({})).catch(() => null);
  };
  await cluster.wait(cluster.at(1).update.begin({}));
  for (let round = 0; round < 6; round += 1) {
    await cluster.run(random.next() * 20_000);
    const index = random.below(3);
    const fault = random.pick(['daemon', 'power', 'pause']);
    if (fault === 'daemon') cluster.machines[index].virtual.restartDaemon();
    if (fault === 'power') systems[index].reboot();
    if (fault === 'pause') await ask('pause');
    await cluster.run(10_000);
    await ask('resume');
  }
  if ((await settled(400_000)).state === 'failed') await ask('resume');
  expect(await settled()).toMatchObject({ state: 'done' });
  expect(systems.map(({ state, needsReboot }) => [state, needsReboot])).toEqual(
    Array(3).fill([{ status: 0 }, false]),
  );
  expect(inMaintenance()).toEqual([]);
  await cluster.until(() => ['web', 'db'].every((vm) => cluster.running(vm).length === 1), 60_000);
});
