import { expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { Cluster, fastDevices, MiB } from '../../../support/cluster.ts';
import { slowHeartbeats, slowWrites } from '../../../support/effort.ts';

it.each(['registers/superblock.a', 'registers/journal.00000001'])(
  'a place in %s that can not be read does not make the daemon begin anew for ever',
  async (bad) => {
    const cluster = await Cluster.started({
      hosts: 3,
      writeIntervalMs: slowWrites(5000),
      devices: fastDevices,
      timings: slowHeartbeats,
    });
    await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
    const { virtual } = cluster.machine('host-3');
    expect([...virtual.disk.files.keys()]).toContain(bad);
    virtual.killDaemon();
    virtual.disk.fault = ({ kind, file }) =>
      kind === 'read' && file === bad ? new DiskError('failed', 'unreadable') : null;
    let starts = 0;
    const restart = virtual.restartDaemon.bind(virtual);
    virtual.restartDaemon = () => {
      starts += 1;
      restart();
    };
    virtual.startDaemon();
    await cluster.run(300_000);
    expect(starts).toBeLessThan(4);
    // There is another copy of the superblock.
    const { manager } = cluster.machine('host-1');
    const storage = manager.hosts().find(({ name }) => name === 'host-3')?.storage;
    expect(storage).toBe(bad.includes('superblock') ? 'reachable' : 'failed');
  },
);
