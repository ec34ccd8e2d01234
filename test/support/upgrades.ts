// Fixtures for simulated clusters in the middle of a rolling upgrade.

import { type Build, thisBuild } from '../../src/model/feature-level.ts';
import { Cluster } from './cluster.ts';

/** The feature level on each host; null where no daemon runs. */
export function levelsOf(cluster: Cluster): (number | null)[] {
  return cluster.machines.map(({ host }) => host?.manager.upgrade.level ?? null);
}

/** Restarts a host's daemon with another build. */
export async function install(cluster: Cluster, name: string, build: Build): Promise<void> {
  const machine = cluster.machine(name);
  machine.killDaemon();
  machine.virtual.build = build;
  await machine.boot();
  await cluster.run(3000);
}

/** A cluster of the last release whose hosts all run this build. The upgrade is not finished. */
export async function upgradedCluster({ hosts = 3, seed = 1 } = {}): Promise<Cluster> {
  const cluster = new Cluster({ hosts, seed, isLastRelease: true });
  await cluster.start();
  for (const { name } of cluster.machines) await install(cluster, name, thisBuild);
  return cluster;
}

/** Like `upgradedCluster`, with a fourth machine that is no member yet. */
export async function withLateHost(seed = 1) {
  const cluster = new Cluster({ hosts: 4, seed, isLastRelease: true });
  const late = cluster.machine('host-4');
  const members = cluster.machines.filter((machine) => machine !== late);
  for (const { virtual } of members) virtual.config.unheardOf.add(late.name);
  for (const machine of members) await machine.boot();
  for (const { name } of members) await install(cluster, name, thisBuild);

  /** Lets host-4 join as an issuer does, which refuses builds below its floor. Only the issuer knows of it until it
   * next sends its member list. Returns whether it joined. */
  function join(issuer: string, build: Build): boolean {
    const { host, virtual } = cluster.machine(issuer);
    if (host === null || build.supportedLevel < host.levels().floor) return false;
    virtual.config.unheardOf.delete(late.name);
    late.virtual.build = build;
    cluster.world.time.after(500, () => late.virtual.powerOn());
    return true;
  }
  return { cluster, join };
}
