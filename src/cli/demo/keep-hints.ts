// The hints with which the demo ends, mostly commands for the cluster that `--keep` leaves running.

import { dirname, join } from 'node:path';
import type { DemoHost } from './cluster.ts';
import type { DemoNetwork } from './network.ts';
import type { Workload } from './workload.ts';

export interface KeptDemo {
  readonly network: DemoNetwork;
  readonly workload: Workload;
  readonly victim: DemoHost;
  readonly uiLink: string | null;
}

/** `context`: that of the cluster, if it keeps running. */
export function rehearsalHint(context: string | null): string {
  const [cluster, option] = context === null ? ['your own', ''] : ['this', ` --context ${context}`];
  return `\nTo see what other failures would do to ${cluster} cluster, without causing them:\n  holdfast${option} cluster rehearse`;
}

export function keptText({ network, workload, victim, uiLink }: KeptDemo, context: string): string {
  const { name, link } = workload.first;
  const { sshKeyFile } = workload.kind;
  const steps: string[] = [];
  const step = (title: string, prefix: readonly string[], command: string): void => {
    steps.push(`${title}\n  ${[...prefix, command].join(' ')}`);
  };
  step(
    'The cluster keeps running. Connect to it with:',
    [],
    `holdfast --context ${context} cluster status`,
  );
  if (uiLink !== null) {
    step('Open the web UI, and accept its certificate. This login link works once:', [], uiLink);
    step(
      'The link expires after 5 minutes. Get another with:',
      [],
      `holdfast --context ${context} ui`,
    );
  }
  step(`Reach the service of ${name} with:`, network.onClient, `curl ${link.url}`);
  if (sshKeyFile !== null) {
    const knownHosts = `-o UserKnownHostsFile=${join(dirname(context), 'known_hosts')}`;
    const ssh = `ssh -i ${sshKeyFile} ${knownHosts} -p ${link.sshPort} debian@${link.address}`;
    step(`Log in to ${name} with:`, network.onClient, ssh);
  }
  const daemon = `holdfast host run --config ${victim.configFile}`;
  step(`Bring ${victim.name} back with:`, network.onHost(victim.name), daemon);
  step('Stop and remove the demo with:', [], `holdfast demo --stop --context ${context}`);
  return `\n${steps.join('\n')}`;
}
