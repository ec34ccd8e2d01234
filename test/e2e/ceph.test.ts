// Disks on a real Ceph, with real daemons and process guests. The other faults are in test/suites/ceph/.

import { describe, expect, it } from 'vitest';
import { readReports } from '../../src/cli/demo/guest-reports.ts';
import { readStat, signal } from '../../src/lab/infra/processes.ts';
import { run } from '../../src/lab/program.ts';
import { probeObjects } from '../../src/platform/ceph/worker/placement.ts';
import { inLongRun, isLongRun } from '../support/effort.ts';
import { conformanceBytes, providerConformance } from '../support/provider-conformance.ts';
import { cephLab, eventually } from './support/ceph-lab.ts';

// Only the VMs need more than one host.
const lab = cephLab('process', isLongRun ? 3 : 1);

describe('the Ceph provider', () => {
  let made = 0;
  providerConformance(async () => {
    const { provider } = lab();
    const existing = `image-${(made += 1)}`;
    await provider.create(existing, conformanceBytes);
    return { provider, existing, missing: 'missing' };
  });

  it('computes placement groups as Ceph does', async () => {
    const { ceph } = lab();
    const mapped = await ceph.ceph('osd', 'map', ceph.pool, probeObjects(8, '')[5]!, '-f', 'json');
    expect(JSON.parse(mapped).pgid).toBe('1.5');
  });

  it("sets metadata under another client's exclusive lock, and breaks that lock in a fence", async () => {
    const { ceph, provider } = lab();
    await ceph.rbd('create', '--size', '16M', 'locking');
    const image = await provider.open('locking', { readOnly: false });
    await image.write(2 ** 22, Uint8Array.of(1));
    await provider.setMetadata('locking', { 'a.b': 'ü', 'a.c': null, other: 'x' });
    expect(await provider.getMetadata('locking', 'a.')).toEqual({ 'a.b': 'ü' });
    expect(await image.allocated(0, 2 ** 24)).toEqual([{ offset: 2 ** 22, length: 2 ** 22 }]);
    expect(await ceph.rbd('lock', 'ls', 'locking')).toContain(image.client);
    await expect(provider.remove('locking')).rejects.toMatchObject({ code: 'conflict' });

    await provider.fence({ disks: ['locking'], clients: [image.client], forMs: 1e10 });
    await expect(image.write(0, Uint8Array.of(2))).rejects.toThrow('blocklist');
    expect(await ceph.rbd('lock', 'ls', 'locking')).toBe('');
    await image.close().catch(() => undefined);
  });
});

inLongRun('test/virtual/cluster/ceph/fencing.test.ts', () => {
  // Its second test is covered by accessibility.test.ts in the same folder.
  describe('a VM on Ceph', () => {
    let id = '';
    let host = '';

    it('cannot write from a frozen former owner that wakes up without its guard', async () => {
      const { cluster, startVm, writes, lastWrote, reboot } = lab();
      id = await startVm('fenced', 'h1');
      // The control: nobody takes this VM over, so it is not fenced.
      const control = await startVm('control', 'h1', { protected: false });
      const h1 = cluster.host('h1');
      const guests = [id, control].map((vm) => h1.guestOf(vm)!);
      for (const pid of guests) signal(readStat(pid)!.parent, 'SIGSTOP');
      for (const pid of guests) signal(pid, 'SIGSTOP');
      h1.stopDaemon();
      host = await writes(id, 'h1');

      const [before, controlBefore] = [await lastWrote(id, 'h1'), await lastWrote(control, 'h1')];
      for (const pid of guests) signal(pid, 'SIGCONT');
      const status = `const qmp = net.connect(process.argv[1]);
      qmp.write('{"execute":"qmp_capabilities","id":0}\\n');
      qmp.write('{"execute":"query-status","id":1}\\n');
      qmp.on('data', (text) => /"status".*/.test(text) && (console.log(String(text)), qmp.destroy()));`;
      await eventually(async () => {
        expect(await lastWrote(control, 'h1')).toBeGreaterThan(controlBefore + 2);
        const socket = `${h1.runDir}/${id}/qmp.sock`;
        expect(await run([process.execPath, '-e', status, socket])).toContain('io-error');
      });
      // A write that Ceph had taken before the freeze may still be reported.
      expect(await lastWrote(id, 'h1')).toBeLessThanOrEqual(before + 1);
      await reboot('h1');
    });

    it('waits for inactive placement groups after its host has died, and loses no write', async () => {
      const { cluster, ceph, provider, writes, lastWrote } = lab();
      host = await writes(id);
      await ceph.stopOsds(0, 1);
      await eventually(async () => {
        const { problem } = await provider.probe([], 3000);
        expect(problem).toMatchObject({ kind: 'inactive', osds: [0, 1] });
        expect(problem?.placementGroups).toHaveLength(8);
      });
      await cluster.host(host).crash();
      const acknowledged = await lastWrote(id, host);
      const { client } = cluster.hosts.find(({ name }) => name !== host)!;
      await eventually(async () => {
        expect((await client.vm(id)).power).not.toBe('running');
        expect(JSON.stringify(await client.call('GET /v1/vms/:vm/why', { vm: id }))).toMatch(
          /vms.*1\.0.*osd\.0/i,
        );
      });

      ceph.startOsds(0);
      const next = cluster.host(await writes(id, host));
      const { reads } = await readReports([next.runDir], id);
      expect(reads.at(-1)).toBeGreaterThanOrEqual(acknowledged);
    });
  });
});
