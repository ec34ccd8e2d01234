// The lab's Ceph cluster (three OSDs, BlueStore on sparse files) on a loopback address, with Ceph's own
// thread counts, unencrypted and without authentication, which is in Ceph's favour. One RBD image with
// `replicas` copies, client caches off; fio drives it through librbd, which is part of the path and counted with it.

import { once } from 'node:events';
import { connect } from 'node:net';
import { LocalCeph } from '../../src/lab/ceph/local-ceph.ts';
import { run } from '../../src/lab/program.ts';
import { fioFigures } from './fio.ts';
import type { Load } from './nbd.ts';

/** Asks an OSD directly, because the `ceph` command takes a second to start. Success is an answer of length 0. */
async function dropCache(adminSocket: string) {
  const socket = connect(adminSocket);
  socket.write('{"prefix":"cache drop"}\0');
  const [answer] = await once(socket, 'data', { signal: AbortSignal.timeout(30_000) });
  socket.destroy();
  if (answer.readUInt32BE(0) > 0) throw new Error(`${adminSocket}: ${answer.subarray(4)}`);
}

export async function startCeph(
  folder: string,
  network: string,
  sizeBytes: number,
  replicas: number,
) {
  const ceph = new LocalCeph({
    folder,
    address: `${network}.1`,
    osds: 3,
    pool: { name: 'rbd', placementGroups: 32, size: replicas, minSize: replicas - 1 },
    settings: {
      auth_cluster_required: 'none',
      auth_service_required: 'none',
      auth_client_required: 'none',
      osd_memory_target: 2 ** 30,
      rbd_cache: false,
      admin_socket: `${folder}/$name.asok`,
    },
  });
  // Before the benchmark's folder is removed.
  process.prependOnceListener('exit', () => void ceph.stop());
  await ceph.start();
  const size = `${sizeBytes / 2 ** 20}M`;
  await ceph.rbd('create', '--size', size, '--image-feature', 'layering', 'bench');

  /** One fio run; its own processor time is librbd's. */
  async function fio(load: Load) {
    const { write, blockBytes, depth, ms, once, warmUpMs = 0 } = load;
    const time = ms === null ? [] : [`--runtime=${ms}ms`];
    if (ms !== null && !once) time.push('--time_based', `--ramp_time=${warmUpMs}ms`);
    const kind = `${ms === null ? '' : 'rand'}${write ? 'write' : 'read'}`;
    const args = [
      '--name=bench',
      '--ioengine=rbd',
      '--clientname=admin',
      '--pool=rbd',
      '--rbdname=bench',
      `--rw=${kind}`,
      `--bs=${blockBytes}`,
      `--iodepth=${depth}`,
      '--output-format=json',
      ...time,
    ];
    const environment = ['env', `--chdir=${folder}`, `CEPH_CONF=${ceph.adminConf}`];
    return fioFigures(await run([...environment, 'fio', ...args]), load);
  }
  return {
    processes: ceph.pids.map((pid) => ({ pid })),
    folder,
    conf: ceph.adminConf,
    run: fio,
    // Each write of RBD is durable on all replicas before it is answered.
    flush: async () => {},
    dropOwnCache: () => Promise.all(ceph.osds.map((id) => dropCache(`${folder}/osd.${id}.asok`))),
    stop: () => ceph.stop(),
  };
}
