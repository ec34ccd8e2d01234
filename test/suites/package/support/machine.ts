// What the package tests share: the package, the Debian root, and machines that run shell commands.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import type { HostReply } from '../../../../src/schema/cluster/cluster.ts';
import type { Ran } from '../../../e2e/support/real-cluster.ts';

const build = join(import.meta.dirname, '../../../../build');

export const packageFile = join(build, 'package/holdfast.deb');
/** Debian 12 and 13. */
export type Release = 'bookworm' | 'trixie';
/** For the files that vitest.config.ts runs once for each. */
export const testedRelease = (process.env['DEBIAN_RELEASE'] ?? 'bookworm') as Release;
/** Built by debian-root.sh. Never written to. */
export const debianRoot = (release: Release): string =>
  join(build, 'package-root', release, 'root');
/** All of the environment of root's commands on a machine. */
export const loginEnvironment = ['PATH=/usr/sbin:/usr/bin', 'HOME=/root', 'LANG=C.UTF-8'];

export function execute(program: string, ...args: string[]): Promise<Ran> {
  return new Promise((resolve) => {
    execFile(program, args, { maxBuffer: 2 ** 26 }, (error, out, err) => {
      resolve({ status: error === null ? 0 : Number(error.code) || 1, out, err });
    });
  });
}

export abstract class Machine {
  /** Runs a shell script as root, which ends at its first failure. */
  abstract run(script: string): Promise<Ran>;

  /** Resolves with the script's output; rejects if it fails. */
  async sh(script: string): Promise<string> {
    const { status, out, err } = await this.run(script);
    if (status !== 0) throw new Error(`${script}\nfailed with status ${status}:\n${out}${err}`);
    return out.trim();
  }

  async succeeds(script: string): Promise<boolean> {
    return (await this.run(script)).status === 0;
  }

  async json<T>(command: string): Promise<T> {
    return JSON.parse(await this.sh(`holdfast --output json ${command}`)) as T;
  }

  untilHealthy(hosts: number): Promise<void> {
    return eventually('all hosts are connected and all replicas in sync', async () => {
      const listed = await this.json<HostReply[]>('host list').catch(() => []);
      const connected = listed.filter(
        ({ state, storage }) =>
          (state === 'master' || state === 'connectedToMaster') && storage === 'reachable',
      );
      return (
        connected.length === hosts &&
        (await this.json<unknown[]>('object list --problems')).length === 0
      );
    });
  }

  /** Zero if the service has no daemon. */
  async daemonPid(): Promise<number> {
    return Number(await this.sh('systemctl show --value --property=MainPID holdfast'));
  }

  /** Gives the host a lease that a busy test machine does not miss, and has it skip its test of KVM. */
  async relaxTimings(leaseSeconds: number, more: readonly string[] = []): Promise<void> {
    const marginSeconds = Math.ceil(leaseSeconds / 50);
    await this.sh(`cd /var/lib/holdfast
      sed -i 's/^hypervisor:/&\\n  accelerator: tcg/' config.yaml
      printf 'timings:\\n  leaseDuration: ${leaseSeconds}s\\n  safetyMargin: ${marginSeconds}s\\n' >>config.yaml
      printf '${more.map((line) => `  ${line}\\n`).join('')}' >>config.yaml
      systemctl restart holdfast`);
  }
}

class ThisMachine extends Machine {
  run(script: string): Promise<Ran> {
    return execute('sh', '-ec', script);
  }
}

export const here: Machine = new ThisMachine();

/** Mounts a copy-on-write view of the Debian root at `FOLDER/root`. Run it in a private mount namespace. */
export const mountRoot = (folder: string, release: Release): string =>
  `mkdir -p ${folder}/root ${folder}/changes ${folder}/work
  mount -t overlay -o "lowerdir=${debianRoot(release)},upperdir=${folder}/changes,workdir=${folder}/work" none ${folder}/root`;

/** Waits for a condition whose test starts processes, and so must not be repeated at once. */
export async function eventually(what: string, condition: () => Promise<boolean>): Promise<void> {
  for (let attempt = 0; !(await condition()); attempt++) {
    if (attempt > 180) throw new Error(`still not so: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
}
