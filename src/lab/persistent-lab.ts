// A persistent lab, for experiments. It is set up as for a run, but without the scenario's steps and checks, and
// outlives the command that created it. Other commands find it through its record.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { HoldfastError } from '../model/errors.ts';
import { LabCluster, type LabSetup } from './cluster.ts';
import type { LabRecord } from './labs.ts';
import { HostLogs } from './observe/host-logs.ts';
import { Watch } from './observe/watch.ts';
import { makeVms, startVms, waitForVms } from './vms.ts';

export const contextOf = (lab: Pick<LabRecord, 'folder'>): string =>
  join(lab.folder, 'context.yaml');
export const socketOf = (lab: Pick<LabRecord, 'folder'>, host: string): string =>
  join(lab.folder, host, 'run', 'api.sock');

/** Brings the lab up; resolves when all its VMs run and are protected, with the hosts' URLs if `ui` is set. */
export async function bringUp(options: LabSetup): Promise<Record<string, string>> {
  const { lab, signal, say } = options;
  const died = new AbortController();
  const ended = AbortSignal.any([signal, died.signal]);
  const cluster = await LabCluster.start({
    ...options,
    signal: ended,
    onDaemonExit: (host, why) => {
      died.abort(new HoldfastError('unreachable', `The daemon of ${host} exited: ${why}`));
    },
  });
  const vms = await makeVms(cluster);
  const watch = new Watch({
    hosts: cluster.hosts,
    vms,
    hostLogs: new HostLogs(cluster.hosts),
    onViolation: ({ text }) => say(text),
    onEntry: () => undefined,
    onChange: () => undefined,
  });
  try {
    await startVms(cluster);
    await waitForVms(cluster, watch, ended);
  } finally {
    watch.abandon();
  }
  const sockets = lab.hosts.map((host) => socketOf(lab, host));
  writeFileSync(contextOf(lab), stringify({ sockets }), { mode: 0o600 });
  return Object.fromEntries(cluster.urls);
}
