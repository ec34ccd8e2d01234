// A lab with a real Ceph, shared by the tests of a file or suite. It is removed after them, and also if
// the test's process is killed.

import { afterAll, beforeAll, expect, vi } from 'vitest';
import { readReports } from '../../../src/cli/demo/guest-reports.ts';
import { startReaper } from '../../../src/cli/shell/process/reaper.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { besideHosts } from '../../../src/lab/infra/namespaces.ts';
import { registerLab, remove } from '../../../src/lab/labs.ts';
import { holdfast } from '../../../src/lab/program.ts';
import type { CephAccess } from '../../../src/model/storage/storage.ts';
import { Ceph } from '../../../src/platform/ceph/provider.ts';
import { readScenario } from '../../../src/scenario/read.ts';
import { SilentLog } from '../../support/silent-log.ts';
import { patienceMs } from './real-cluster.ts';

/** Retries until the assertions hold. */
export const eventually = <T>(check: () => Promise<T>): Promise<T> =>
  vi.waitFor(check, { timeout: patienceMs, interval: 250 });

function helpersOf(cluster: LabCluster) {
  const ceph = cluster.ceph!;
  const port = new Ceph({ log: new SilentLog(), prefix: besideHosts(cluster.lab.id) });
  const { confText: conf, pool, user } = ceph;
  const connect = (change: Partial<CephAccess> = {}) =>
    port.connect({ name: 'ceph', conf, pool, user, key: () => ceph.key, ...change });
  const lastWrote = async (id: string, host: string) =>
    (await readReports([cluster.host(host).runDir], id)).lastWrote ?? 0;
  /** Resolves with the host on which the VM runs, once its guest has written again. */
  const writes = (id: string, notOn: string | null = null) => {
    const first = new Map<string, number>();
    return eventually(async () => {
      const asked = cluster.hosts.find((one) => one.name !== notOn && one.daemon !== null)!;
      const { power, host } = await asked.client.vm(id);
      expect([power, host === notOn]).toEqual(['running', false]);
      const now = await lastWrote(id, host!);
      if (!first.has(host!)) first.set(host!, now);
      expect(now).toBeGreaterThan(first.get(host!)!);
      return host!;
    });
  };
  async function startVm(name: string, on: string, options: object = {}): Promise<string> {
    const disks = [{ sizeBytes: 2 ** 24, storage: 'ceph' }];
    const request = { name, cpus: 1, memoryBytes: 96 * 2 ** 20, boot: 'counter', disks };
    const { id } = await cluster.client.call('POST /v1/vms', { body: { ...request, ...options } });
    await eventually(() => cluster.client.call('POST /v1/vms/:vm/start', { vm: id, body: { on } }));
    await writes(id);
    if (!('protected' in options)) {
      await eventually(async () =>
        expect((await cluster.client.vm(id)).protection.status).toBe('protected'),
      );
    }
    return id;
  }
  async function reboot(name: string): Promise<void> {
    const host = cluster.host(name);
    await host.crash();
    await host.powerOn();
    cluster.startDaemon(host);
    await eventually(async () => {
      const { hosts } = await host.client.cluster();
      expect(hosts.filter(({ state }) => /^(master|connectedToMaster)$/.test(state))).toHaveLength(
        cluster.hosts.length,
      );
    });
  }
  return { cluster, ceph, port, connect, provider: connect(), lastWrote, writes, startVm, reboot };
}

export function cephLab(
  guest: 'process' | 'qemu',
  hostCount = 3,
): () => ReturnType<typeof helpersOf> {
  const scenario = readScenario(
    `{name: Ceph, duration: 1s, cluster: {hosts: ${hostCount}, backend: ceph, guest: ${guest}}, vms: []}`,
  );
  const stop = new AbortController();
  let helpers: ReturnType<typeof helpersOf> | undefined;
  let takeDown = async (): Promise<void> => {};
  beforeAll(async () => {
    const hosts = scenario.cluster.hosts.map(({ name }) => name);
    const lab = registerLab({ kind: 'run', scenario: scenario.name, hosts });
    const reaper = startReaper(holdfast, ['lab', 'down', lab.id]);
    takeDown = () => remove(lab, 60_000).then(() => reaper.dismiss());
    const cluster = await LabCluster.start({
      lab,
      scenario,
      signal: stop.signal,
      guestIntervalMs: 200,
      accelerator: 'tcg',
      say: () => undefined,
      onDaemonExit: () => undefined,
    });
    helpers = helpersOf(cluster);
  }, 4 * patienceMs);
  afterAll(async () => {
    stop.abort();
    await helpers?.port.close();
    await takeDown();
  });
  return () => helpers!;
}
