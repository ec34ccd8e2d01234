// The files of a small Ceph cluster on one machine: its ceph.conf and its keyrings. The settings favour a quick start
// and little CPU time. Failure detection keeps Ceph's defaults, because that is what the lab is meant to show.

import { randomBytes } from 'node:crypto';

export interface CephPlan {
  /** Holds everything of the cluster. Must be short, because sockets lie in it. */
  readonly folder: string;
  /** The one address of all daemons. */
  readonly address: string;
  readonly osds: number;
  readonly pool: CephPool;
  /** Further settings. They take the place of those that limit the daemons' threads and memory. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>;
}

export interface CephPool {
  readonly name: string;
  readonly placementGroups: number;
  readonly size: number;
  readonly minSize: number;
}

const frugal = {
  osd_op_num_shards: 1,
  osd_op_num_threads_per_shard: 2,
  ms_async_op_threads: 1,
  bluestore_cache_autotune: false,
  bluestore_cache_size: 64 * 2 ** 20,
  bluestore_cache_trim_interval: 1,
};

export const monitorPort = 3300;
export const monitorOf = ({ address }: CephPlan): string => `[v2:${address}:${monitorPort}]`;

/** What a client needs. */
export function clientConf(plan: CephPlan, fsid: string): string {
  return `[global]\nfsid = ${fsid}\nmon_host = ${monitorOf(plan)}\n`;
}

export function daemonConf(plan: CephPlan, fsid: string): string {
  const { folder, address, pool } = plan;
  const settings = {
    public_addr: address,
    cluster_addr: address,
    ms_bind_msgr1: false,
    run_dir: folder,
    admin_socket: '',
    pid_file: '',
    crash_dir: `${folder}/crash`,
    keyring: `${folder}/keyring`,
    log_file: `${folder}/$name.log`,
    log_to_stderr: false,
    mon_cluster_log_file: `${folder}/cluster.log`,
    mon_data: `${folder}/mon`,
    osd_data: `${folder}/osd-$id`,
    auth_allow_insecure_global_id_reclaim: false,
    // Without its Python modules the manager starts at once. It still collects the statistics of pools.
    mgr_data: `${folder}/mgr`,
    mgr_module_path: `${folder}/mgr`,
    mgr_initial_modules: '',
    // The machine's own file system may be nearly full.
    mon_data_avail_crit: 0,
    mon_data_avail_warn: 0,
    mon_allow_pool_size_one: true,
    osd_pool_default_size: pool.size,
    osd_pool_default_min_size: pool.minSize,
    osd_pool_default_pg_autoscale_mode: 'off',
    osd_crush_chooseleaf_type: 0,
    // Otherwise a stopped OSD's data moves to the others after ten minutes.
    mon_osd_down_out_interval: 0,
    mon_osd_min_down_reporters: 1,
    mon_osd_reporter_subtree_level: 'osd',
    paxos_propose_interval: 0.05,
    paxos_min_wait: 0.01,
    osd_class_update_on_start: false,
    osd_class_load_list: 'rbd lock',
    osd_class_default_list: 'rbd lock',
    bluestore_block_size: 8 * 2 ** 30,
    bluestore_fsck_on_mkfs: false,
    ...(plan.settings ?? frugal),
  };
  const lines = Object.entries(settings).map(([key, value]) => `${key} = ${value}\n`);
  return clientConf(plan, fsid) + lines.join('');
}

/** A cephx key as `ceph-authtool --gen-key` makes it: type (AES), time of creation, length, secret. */
export function newKey(): string {
  const header = Buffer.alloc(12);
  header.writeUInt16LE(1, 0);
  header.writeUInt32LE(Math.floor(Date.now() / 1000), 2);
  header.writeUInt16LE(16, 10);
  return Buffer.concat([header, randomBytes(16)]).toString('base64');
}

export function keyringEntry(
  name: string,
  key: string,
  capabilities: Readonly<Record<string, string>> = {},
): string {
  const caps = Object.entries(capabilities).map(([to, text]) => `\tcaps ${to} = "${text}"\n`);
  return `[${name}]\n\tkey = ${key}\n${caps.join('')}`;
}
