import { describe, expect, it } from 'vitest';
import { fastDevices } from '../../../support/cluster.ts';
import { seedCount } from '../../../support/effort.ts';
import { findingsOf, qualifiable } from '../../../support/qualification.ts';

/** Host 2 is the victim. Its devices are slow, which makes a second of writes cheap. */
async function rack({ hasSerials = true, hosts = 2 } = {}) {
  const site = await qualifiable({ hosts, devices: fastDevices });
  const { cluster, host } = site;
  const victim = host(2).virtual;
  for (const disk of victim.disks) disk.slowerByMs = 30;
  if (!hasSerials) Object.assign(victim.system ?? {}, { drivesOf: async () => [] });
  await cluster.run(3000);
  /** Resolves with the outcome, the cuts that the victim's devices have had, and the findings. */
  async function test(act: (id: string) => unknown): Promise<string[]> {
    const id = await site.begin({ pullPower: 'host-2' });
    await site.until(id, ({ waitsFor }) => waitsFor === 'cut');
    await act(id);
    const result = await site.end(id);
    const cuts = result.report.devices.flatMap((one) => (one.host === 2 ? one.cuts : []));
    await cluster.run(3000);
    return [`${result.report.outcome} ${cuts.join()}`, ...findingsOf(result)];
  }
  async function cut(meanwhile: () => unknown = () => {}): Promise<void> {
    victim.cutPower();
    await cluster.run(500);
    await meanwhile();
    await host(2).boot();
  }
  /** The devices that each host warns about. */
  const warned = () =>
    cluster.machines.map(({ manager }) =>
      manager
        .status()
        .warnings.flatMap(({ code, device }) => (code === 'device-loses-writes' ? device : []))
        .join(),
    );
  const accept = (device: string) =>
    cluster.wait(host(2).manager.qualifications.acceptDevice('host-2', device));
  const [nvme, lying] = [victim.device('nvme'), site.hardware(2).lyingDevices];
  return { ...site, world: cluster.world, victim, nvme, lying, test, cut, warned, accept };
}

describe('an honest drive', () => {
  it('passes at any moment of a round', async () => {
    const { cluster, test, cut, leftovers } = await rack();
    const cuts = seedCount(6, 60);
    for (let count = 1; count <= cuts; count++) {
      const act = () => cluster.run((31 * count) / cuts).then(() => cut());
      expect(await test(act)).toEqual([`passed ${count},${count}`]);
    }
    expect(leftovers()).toEqual([]);
  });

  it('passes when the cut tears a round of the second lap', async () => {
    const {
      cluster,
      nvme: { disk },
      test,
      cut,
    } = await rack();
    disk.slowerByMs = 2;
    const result = await test(async (id) => {
      await cluster.until(() => disk.writtenBytes > 66 * 2 ** 20, 10_000);
      await cluster.until(() => disk.files.get(`qualify-${id}`)?.changes.length === 17, 100, 1);
      await cut();
    });
    expect(result).toEqual(['passed 1,1']);
  });

  it('passes after restarts of the daemon and partitions, which end no test', async () => {
    const { cluster, world, victim, test, cut, until } = await rack();
    const result = await test(async (id) => {
      for (const fault of [() => victim.killDaemon(), () => world.isolate('both', 'host-2')]) {
        fault();
        await until(id, ({ waitsFor }) => waitsFor === 'return');
        world.heal('both');
        victim.startDaemon();
        await until(id, ({ waitsFor }) => waitsFor === 'cut');
      }
      victim.restartDaemon();
      await cluster.run(4000);
      await cut(() => world.isolate('both', 'host-2'));
      await cluster.run(25_000); // the host looks for abandoned files meanwhile
      world.heal('both');
    });
    expect(result).toEqual(['passed 1,1']);
  });

  it('passes if it is mounted late, after a second cut of minutes', async () => {
    const { cluster, nvme, test, cut, leftovers } = await rack();
    const result = await test(async () => {
      await cut(() => nvme.disk.pull());
      await cluster.run(3000);
      await cut(() => cluster.run(130_000));
      await cluster.run(5000);
      nvme.disk.isPulled = false;
    });
    expect([result, leftovers()]).toEqual([['passed 1,1'], []]);
  });

  it('is in doubt until its next cut, if it got a new file system while the host was off', async () => {
    const { victim, nvme, test, cut, warned } = await rack();
    const result = await test(() => cut(() => [nvme.install(), victim.disk.replace()]));
    expect(result.sort()).toEqual(['device-unusable 2/1', 'device-unusable 2/2', 'failed 0,0']);
    expect(warned()).toEqual(['main,nvme', 'main,nvme']);
    expect(await test(() => cut())).toEqual(['passed 1,1']);
    expect(warned()).toEqual(['', '']);
  });

  it('loses its file when it comes back after the run', async () => {
    const { cluster, host, nvme, test, cut, leftovers } = await rack();
    await test(async (id) => {
      await cut(() => nvme.disk.pull());
      await cluster.wait(host(1).manager.tasks.cancel(id));
    });
    await cluster.run(15_000);
    nvme.disk.isPulled = false;
    expect(leftovers()).toHaveLength(1);
    await cluster.until(() => leftovers().length === 0, 60_000, 1000);
  });
});

describe('no cut is counted', () => {
  it('for a clean reboot', async () => {
    const { victim, test } = await rack();
    expect(await test(() => [victim.shutDown(), victim.powerOn()])).toEqual(['incomplete 0,0']);
  });

  it.each(['the network', 'the daemon'])('if %s has gone first', async (what) => {
    const { cluster, world, victim, test, cut } = await rack();
    const result = await test(async () => {
      if (what === 'the daemon') victim.killDaemon();
      else world.isolate('both', 'host-2');
      await cluster.run(1500);
      await cut(() => world.heal('both'));
    });
    expect(result).toEqual(['incomplete 0,0']);
  });

  it('if a VM begins to use the host', async () => {
    const { cluster, test, begin, leftovers } = await rack({ hosts: 3 });
    const result = await test(() => cluster.runWeb({ disks: [{ sizeBytes: 2 ** 22 }] }));
    expect([result, leftovers()]).toEqual([['incomplete 0,0'], []]);
    await expect(begin({ pullPower: 'host-2' })).rejects.toThrow('not off: web');
  });
});

describe('a drive that lies', () => {
  it.each([
    ['main', 'writes-lost 2/1'],
    ['nvme', 'writes-lost 2/2'],
  ])('below %s is named until it is accepted, and again after a new loss', async (name, lost) => {
    const { cluster, lying, test, cut, warned, accept, qualify } = await rack({ hosts: 3 });
    await expect(accept(name)).rejects.toMatchObject({ code: 'conflict' });
    lying.add(name);
    expect(await test(() => cut())).toEqual(['failed 1,1', lost]);
    for (const one of cluster.machines) one.crash();
    await cluster.start();
    await cluster.run(3000);
    expect(warned()).toEqual([name, name, name]);
    expect(findingsOf(await qualify({ only: ['doctor'] }))).toEqual([lost]);
    lying.clear();
    expect(await test(() => cut())).toEqual(['failed 2,2', lost]);
    await accept(name);
    expect([await test(() => cut()), warned()]).toEqual([['passed 3,3'], ['', '', '']]);
    lying.add(name);
    expect(await test(() => cut())).toEqual(['failed 4,4', lost]);
    expect(warned()).toEqual([name, name, name]);
  });

  it('stays named with a new file system, until another drive is in its place', async () => {
    const { cluster, victim, nvme, lying, test, cut, warned } = await rack();
    const renew = () =>
      cut(() => [nvme.install(), victim.disk.replace()]).then(() => cluster.run(15_000));
    lying.add('main').add('nvme');
    await test(() => cut());
    await renew();
    expect(warned()).toEqual(['main,nvme', 'main,nvme']);
    const drivesOf = async (name: string) => [{ name, model: null, serial: `new ${name}` }];
    Object.assign(victim.system ?? {}, { drivesOf });
    await renew();
    expect(warned()).toEqual(['', '']);
  });

  it('stays named without a serial number, if the cut has cost the host its store', async () => {
    const { cluster, victim, lying, test, cut, warned, accept } = await rack({ hasSerials: false });
    const loseStore = () => {
      for (const name of victim.disk.files.keys())
        if (!name.startsWith('qualify-')) victim.disk.substitute(name, null);
    };
    lying.add('main');
    expect(await test(() => cut(loseStore))).toEqual(['failed 1,1', 'writes-lost 2/1']);
    expect(warned()).toEqual(['main', 'main']);
    await accept('main');
    await cluster.run(1000);
    expect(warned()).toEqual(['', '']);
  });

  it('is named if it keeps overwrites, and loses the last commits of its file system', async () => {
    const { cluster, nvme, test, cut } = await rack();
    const { disk } = nvme;
    disk.slowerByMs = 2;
    const result = await test(async (id) => {
      const content = () => disk.files.get(`qualify-${id}`)!.content;
      await cluster.until(() => disk.writtenBytes > 66 * 2 ** 20, 10_000);
      const committed = content().sizeBytes;
      await cluster.run(20);
      await cut(() => content().resize(committed));
    });
    expect(result).toEqual(['failed 1,1', 'writes-lost 2/2']);
  });

  it('is named if it has lost the whole file', async () => {
    const { nvme, test, cut } = await rack();
    const result = await test((id) => cut(() => nvme.disk.substitute(`qualify-${id}`, null)));
    expect(result).toEqual(['failed 1,1', 'writes-lost 2/2']);
  });

  it('is named if the user does not wait for another device', async () => {
    const { cluster, host, nvme, lying, test, cut, warned } = await rack();
    lying.add('main');
    const result = await test(async (id) => {
      await cut(() => nvme.disk.pull());
      await cluster.run(5000);
      await cluster.wait(host(1).manager.tasks.cancel(id));
    });
    expect([...result, ...warned()]).toEqual(['cancelled 1,0', 'writes-lost 2/1', 'main', 'main']);
  });
});
