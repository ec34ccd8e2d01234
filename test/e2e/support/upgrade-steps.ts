// A cluster that an earlier release made is upgraded host by host, while a guest and an NBD client write to disks with a
// replica on each host. The steps build on each other.

import { readFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { supportedLevel } from '../../../src/model/feature-level.ts';
import { version } from '../../../src/model/version.ts';
import { difference } from '../../suites/crash/copies.ts';
import { DiskServices } from './disk-service.ts';
import { DiskWriter } from './disk-writer.ts';
import { until, withSlowGuests } from './real-cluster.ts';
import { buildRelease, currentProgram, MixedCluster } from './releases.ts';

const hosts = ['host-1', 'host-2', 'host-3'];
const MiB = 2 ** 20;

let oldProgram: string;
let cluster: MixedCluster;
let services: DiskServices;
let writer: DiskWriter;
let vm: string;

const objectOn = (host: string, object: string) =>
  cluster.api(host).call('GET /v1/objects/:object', { object });
const versions = async () => (await cluster.api('host-1').hosts()).map((host) => host.version);

/** Stops a host until its replica has missed writes, and starts it with `program`. Waits for the resync. */
async function restart(host: string, program: string, meanwhile?: () => Promise<void>) {
  const other = host === 'host-1' ? 'host-2' : 'host-1';
  await cluster.install(host, program, async () => {
    await until(`the disk does without ${host}`, async () => {
      const { components, inSync } = await objectOn(other, 'data/disk0');
      return components.some((one) => one.host === host && !inSync.includes(one.component));
    });
    await writer.untilItWrites();
    await meanwhile?.();
  });
  await cluster.untilGuestWrites('host-1', vm);
}

/** Reads are served by one replica, so only their files show that all have the data. */
async function expectEqualReplicas(): Promise<void> {
  await writer.stop();
  const object = await objectOn('host-1', 'data/disk0');
  expect(object.inSync).toHaveLength(3);
  expect(difference(cluster.folder, object)).toBeNull();
}

/** Declares the tests, once for a file. A sample restarts each host only once, under a lighter load. */
export function testUpgradeFrom(
  release: { commit: string; version: string; level: number },
  { isSample = false } = {},
) {
  const sizeBytes = (isSample ? 8 : 32) * MiB;
  const unlessSample = (declare: () => void) => isSample || declare();
  beforeAll(async () => {
    oldProgram = await buildRelease(release.commit, isSample);
    cluster = new MixedCluster();
    services = new DiskServices(cluster, 'data/disk0');
    writer = new DiskWriter(services, sizeBytes, isSample ? 100 : 10);
    if (isSample) await cluster.startWith(oldProgram, '', withSlowGuests);
    else await cluster.startWith(oldProgram, '  scrubInterval: 5s\n');
    const api = cluster.api('host-1');
    const disks = [{ sizeBytes, policy: { failuresToTolerate: 1, replicas: 3, stripes: 1 } }];
    for (const name of ['web', 'data']) {
      await api.call('POST /v1/vms', { body: { name, memoryBytes: 96 * MiB, disks } });
    }
    vm = (await api.call('POST /v1/vms/:vm/start', { vm: 'web', body: { on: 'host-1' } })).id;
    await writer.moveTo('host-1');
    await cluster.untilGuestWrites('host-1', vm);
  }, 20 * 60_000);

  afterEach(({ task }) => {
    if (task.result?.state !== 'fail') return;
    for (const host of hosts) {
      console.error(`${host}:\n${readFileSync(cluster.log(host), 'utf8').slice(-6000)}`);
    }
  });

  afterAll(async () => {
    await services?.endAll();
    await cluster?.end();
  });

  describe(`an upgrade from ${release.version}`, () => {
    it('lets old writers resync a new replica, and cannot be finished yet', async () => {
      await restart('host-2', currentProgram);
      await expectEqualReplicas();
      expect(await versions()).toEqual([release.version, version, release.version]);
      await expect(cluster.ask('host-2', 'cluster', 'upgrade', 'finish')).rejects.toThrow(
        `host-1 runs ${release.version}; host-3 runs ${release.version}`,
      );
    });

    unlessSample(() => {
      it('lets a new writer resync what an old replica has missed of both releases', async () => {
        await writer.moveTo('host-1');
        await restart('host-3', oldProgram, () => writer.moveTo('host-2'));
        await expectEqualReplicas();
      });
    });

    it('lets an old writer resync what a new replica has missed of both releases', async () => {
      await writer.moveTo('host-2');
      await restart('host-3', currentProgram, () => writer.moveTo('host-1'));
      await expectEqualReplicas();
    });

    unlessSample(() => {
      it('can be rolled back on a host whose replica is behind', async () => {
        await writer.moveTo('host-3');
        await until('host-2 has saved a complete scrub', async () => {
          const [, second] = await cluster.api('host-3').hosts();
          return second?.devices[0]?.scrub?.completed === true;
        });
        await restart('host-2', oldProgram);
        await writer.moveTo('host-2');
        await expectEqualReplicas();
        expect(await versions()).toEqual([release.version, release.version, version]);
      });
    });

    it('keeps the guest running until it is finished', async () => {
      await writer.moveTo('host-3');
      for (const host of hosts) {
        if (cluster.programOf(host) === oldProgram) await restart(host, currentProgram);
      }
      const status = await cluster.api('host-2').call('GET /v1/cluster/upgrade');
      expect(status).toMatchObject({ state: 'ready', level: release.level });
      const finished = await cluster.json('host-2', 'cluster', 'upgrade', 'finish');
      expect(finished).toMatchObject({ state: 'complete', level: supportedLevel });
      await cluster.untilGuestWrites('host-1', vm);
      expect(cluster.reports('host-1', vm).boots).toBe(1);
      expect(cluster.said('host-1', vm)).not.toMatch(/^holdfast: error/m);
    });

    it('has the disks in the newest format, converting them while they are written to', async () => {
      const api = cluster.api('host-2');
      const conversion = async () => (await api.call('GET /v1/cluster/upgrade')).conversion;
      await until('the disks are converted', async () => (await conversion())?.disksLeft === 0);
      expect(await conversion()).toMatchObject({ disksConverted: 2, obstacles: [] });
      await writer.untilItWrites();
      await expectEqualReplicas();
      for (const object of ['web/disk0', 'data/disk0'])
        expect(await objectOn('host-1', object)).toMatchObject({ unreadableBytes: 0 });
      await cluster.untilGuestWrites('host-1', vm);
      expect(cluster.reports('host-1', vm).boots).toBe(1);
      expect(cluster.said('host-1', vm)).not.toMatch(/^holdfast: error/m);
    });

    unlessSample(() => {
      it('then locks the old release out, and resyncs disks that it has made', async () => {
        await writer.moveTo('host-3');
        await restart('host-2', currentProgram, async () => {
          const daemon = await cluster.using(oldProgram, async () => cluster.spawn('host-2'));
          await until('the old daemon exits', () => daemon.exitCode !== null);
          expect(daemon.exitCode).toBe(1);
          expect(readFileSync(cluster.log('host-2'), 'utf8')).toMatch(`level ${supportedLevel}`);
          await writer.moveTo('host-1');
        });
        await writer.moveTo('host-2');
        await expectEqualReplicas();
      });
    });

    it('takes no file that the old release has written for a damaged one', () => {
      for (const host of hosts)
        expect(readFileSync(cluster.log(host), 'utf8')).not.toContain('host.fileDamaged');
    });

    it('keeps what the guest has written', async () => {
      const api = cluster.api('host-1');
      await api.call('POST /v1/vms/:vm/stop', { vm: 'web', body: { force: true } });
      const { wrote } = cluster.reports('host-1', vm);
      await api.call('POST /v1/vms/:vm/start', { vm: 'web', body: { on: 'host-2' } });
      await cluster.untilGuestWrites('host-2', vm);
      const said = cluster.said('host-2', vm);
      expect(Number(/^holdfast: read (\d+)/m.exec(said)?.[1])).toBeGreaterThanOrEqual(wrote);
      expect(said).toMatch(/^holdfast: verify ok/m);
    });
  });
}
