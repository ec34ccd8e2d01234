// The lab's Ceph cluster (three OSDs, BlueStore on sparse files) on a loopback address, with Ceph's own
// thread counts, unencrypted and without authentication, which is in Ceph's favour. One RBD image with
// `replicas` copies, client caches off; fio drives it through librbd, which is part of the path and counted with it.

import { connect } from 'node:net';
import { dirname } from 'node:path';
import { buffer } from 'node:stream/consumers';
import type { CephPlan } from '../../src/lab/ceph/ceph-config.ts';
import { LocalCeph } from '../../src/lab/ceph/local-ceph.ts';
import { run } from '../../src/lab/program.ts';
import { fioFigures } from './fio.ts';
import type { Load } from './nbd.ts';

/** Asks an OSD directly, because the `ceph` command takes a second to start. */
export async function askOsd(
  folder: string,
  id: number,
  prefix: string,
  more = {},
): Promise<string> {
  const socket = connect(`${folder}/osd.${id}.asok`);
  socket.setTimeout(30_000, () => socket.destroy(new Error(`osd.${id} does not answer`)));
  socket.write(`${JSON.stringify({ prefix, ...more })}\0`);
  // The answer follows its length.
  return (await buffer(socket)).subarray(4).toString();
}

/** A cluster with the image `bench`. `more` has further settings. */
export async function startCephImage(
  folder: string,
  network: string,
  { sizeBytes, replicas, osds }: { sizeBytes: number; replicas: number; osds: number },
  more: CephPlan['settings'] = {},
): Promise<LocalCeph> {
  const ceph = new LocalCeph({
    folder,
    address: `${network}.1`,
    osds,
    pool: { name: 'rbd', placementGroups: 32, size: replicas, minSize: replicas - 1 },
    settings: {
      auth_cluster_required: 'none',
      auth_service_required: 'none',
      auth_client_required: 'none',
      osd_memory_target: 2 ** 30,
      rbd_cache: false,
      admin_socket: `${folder}/$name.asok`,
      ...more,
    },
  });
  // Before the benchmark's folder is removed.
  process.prependOnceListener('exit', () => void ceph.stop());
  await ceph.start();
  const size = `${sizeBytes / 2 ** 20}M`;
  await ceph.rbd('create', '--size', size, '--image-feature', 'layering', 'bench');
  return ceph;
}

/** The start of a command that runs fio on the image. */
export const fioOnImage = ({ adminConf }: LocalCeph, image = 'bench'): string[] => [
  ...['env', `--chdir=${dirname(adminConf)}`, `CEPH_CONF=${adminConf}`, 'fio', '--name=bench'],
  ...['--ioengine=rbd', '--clientname=admin', '--pool=rbd', `--rbdname=${image}`],
];

export async function startCeph(
  folder: string,
  network: string,
  sizeBytes: number,
  replicas: number,
) {
  const ceph = await startCephImage(folder, network, { sizeBytes, replicas, osds: 3 });

  async function dropCache(id: number) {
    const complaint = await askOsd(folder, id, 'cache drop');
    if (complaint !== '') throw new Error(`osd.${id}: ${complaint}`);
  }

  /** One fio run; its own processor time is librbd's. */
  async function fio(load: Load) {
    const { write, blockBytes, depth, ms, once, warmUpMs = 0 } = load;
    const time = ms === null ? [] : [`--runtime=${ms}ms`];
    if (ms !== null && !once) time.push('--time_based', `--ramp_time=${warmUpMs}ms`);
    const kind = `${ms === null ? '' : 'rand'}${write ? 'write' : 'read'}`;
    const args = [
      `--rw=${kind}`,
      `--bs=${blockBytes}`,
      `--iodepth=${depth}`,
      '--output-format=json',
      ...time,
    ];
    return fioFigures(await run([...fioOnImage(ceph), ...args]), load);
  }
  return {
    processes: ceph.pids.map((pid) => ({ pid })),
    folder,
    conf: ceph.adminConf,
    run: fio,
    // Each write of RBD is durable on all replicas before it is answered.
    flush: async () => {},
    dropOwnCache: () => Promise.all(ceph.osds.map(dropCache)),
    stop: () => ceph.stop(),
  };
}
