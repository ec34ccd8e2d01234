// Finds the host that `holdfast doctor` examines, and checks its configuration, its daemon and its service.

import { dirname, resolve } from 'node:path';
import { type ApiClient, createClient } from '../../api/client/client.ts';
import { type HostConfig, readConfig } from '../../daemon/config.ts';
import { type Finding, findingsOf, type Subject } from '../../daemon/doctor/finding.ts';
import {
  configFileIn,
  defaultHostDir,
  findHost,
  type HostSearch,
} from '../../daemon/setup/default-host.ts';
import { serviceState, systemdRuns } from '../../daemon/setup/service.ts';
import { emptyFirst } from '../../model/monitoring/host-faults.ts';
import type { ClusterReply } from '../../schema/cluster/cluster.ts';
import { builtInGuestSettings } from '../shell/built-in-guest.ts';
import { findContext } from '../shell/context.ts';
import { UsageError } from '../shell/failure.ts';
import { startCommand } from '../shell/local-host.ts';
import type { Session } from '../shell/session.ts';

interface Place {
  readonly dir?: string;
  readonly config?: string;
}

const { ok, skipped, warning, failed } = findingsOf('daemon');

export async function findSubject(
  session: Session,
  place: Place,
): Promise<{ readonly subject: Subject; readonly findings: Finding[] }> {
  if (place.dir !== undefined && place.config !== undefined) {
    throw new UsageError('--dir and --config exclude each other.');
  }
  const isNamed = (place.dir ?? place.config) !== undefined;
  const options = { ...session.options, ignoreLogin: true };
  const sockets = isNamed ? [] : (await findContext(options, session.io.env)).sockets;
  const host = await searchHost(place, sockets);
  const dir =
    host.kind === 'found' ? dirname(host.configFile) : resolve(place.dir ?? defaultHostDir);
  const findings: Finding[] = [];
  let config: HostConfig | null = null;
  try {
    if (host.kind === 'found') config = await readConfig(host.configFile);
  } catch (error) {
    const fix = 'Correct the file; the daemon cannot start with it.';
    findings.push(
      ...(error as Error).message.split('\n').map((line) => failed(line, fix, 'config-invalid')),
    );
  }
  const client = createClient(config === null ? sockets : [config.api.socket]);
  const answer = await client.cluster().catch((error: Error) => error);
  const status = answer instanceof Error ? null : answer;
  const silent = status === null && config !== null ? await silentDaemon(config) : null;
  if (status !== null) findings.push(judgeDaemon(status));
  else if (silent !== null) findings.push(silent);
  else if (config !== null) {
    const fix = `Start it with \`${startCommand(config.file)}\`. If it exits, its log says why.`;
    findings.push(
      failed(`${config.name} does not answer at ${config.api.socket}`, fix, 'daemon-silent'),
    );
  } else if (host.kind === 'hidden') {
    findings.push(
      failed(
        `This user cannot read ${dir}`,
        'Run the command as root, for example with sudo.',
        'check-failed',
      ),
    );
  } else if (host.kind === 'none') {
    const fix = 'Run `holdfast cluster init` or `holdfast host join` to make one.';
    findings.push(skipped(`There is no host in ${dir} yet`, fix));
  }
  if (config !== null) findings.push(...(await checkService(config)));
  const images = config?.hypervisor.images ?? builtInGuestSettings().hypervisor?.images ?? {};
  const kernel = Object.values(images)[0]?.kernel ?? null;
  const isUnknown = config === null && (status !== null || host.kind !== 'none');
  // The other checks go on if the daemon refuses these questions, or has just stopped.
  const storages = status === null ? [] : await client.call('GET /v1/storages').catch(() => []);
  const ofPools = status === null ? {} : await askForPools(client, status).catch(() => ({}));
  return {
    subject: {
      dir,
      config,
      status,
      storages,
      ...ofPools,
      kernel,
      isUnknown,
      isSilent: silent !== null,
    },
    findings,
  };
}

async function askForPools(
  client: ApiClient,
  { answeredBy: host }: ClusterReply,
): Promise<Pick<Subject, 'passthrough'>> {
  const pools = await client.call('GET /v1/device-pools');
  const hasEmptyPciPool = pools.some(({ bus, devices }) => bus === 'pci' && devices.length === 0);
  const hasMembers = pools.some(({ devices }) => devices.some((device) => device.host === host));
  if (!hasMembers && !hasEmptyPciPool) return {};
  const devices = await client.call('GET /v1/hosts/:host/passthrough-devices', { host });
  return { passthrough: { devices, hasEmptyPciPool } };
}

/** Imported late, because it loads native code. */
async function silentDaemon(config: HostConfig): Promise<Finding | null> {
  return (await import('../../daemon/doctor/silent-daemon.ts')).checkSilentDaemon(config);
}

/** A context names only sockets. A host that was made with `--dir` has its socket in `data/run` of its directory. */
export async function searchHost(place: Place, sockets: readonly string[]): Promise<HostSearch> {
  if (place.config !== undefined) return { kind: 'found', configFile: resolve(place.config) };
  if (place.dir !== undefined) return findHost(resolve(place.dir));
  const local = await findHost();
  for (const socket of sockets) {
    const beside = configFileIn(resolve(socket, '../../..'));
    for (const configFile of local.kind === 'found' ? [local.configFile, beside] : [beside]) {
      const config = await readConfig(configFile).catch(() => null);
      if (config?.api.socket === socket) return { kind: 'found', configFile };
    }
  }
  return local;
}

function judgeDaemon(status: ClusterReply): Finding {
  const { answeredBy, cluster, hosts, warnings } = status;
  const own = hosts.find(({ name }) => name === answeredBy);
  const text = `${answeredBy} of cluster ${cluster} answers`;
  const fix = 'Run `holdfast cluster status`.';
  if (own?.problem != null) {
    const caution = own.vms > 0 ? ` ${emptyFirst(answeredBy).hint}` : '';
    return warning(`${text}, but has a problem: ${own.problem}`, fix + caution, 'host-problem');
  }
  if (own?.state !== 'master' && own?.state !== 'connectedToMaster') {
    return warning(`${text}, but is not connected to a master`, fix, 'no-master');
  }
  return ok(text, warnings.length > 0 ? `The cluster has warnings. ${fix}` : null);
}

async function checkService({ file }: HostConfig): Promise<Finding[]> {
  if (file !== configFileIn(defaultHostDir) || !systemdRuns()) return [];
  const state = await serviceState().catch(() => null);
  if (state === null || state.isEnabled) return [];
  return [
    warning(
      'holdfast.service does not start at boot',
      'Run `holdfast host install-service`.',
      'service-disabled',
    ),
  ];
}
