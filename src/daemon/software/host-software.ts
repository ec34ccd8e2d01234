// The `HostSoftware` port of a real host.

import { stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { HoldfastError, ifMissing } from '../../model/errors.ts';
import { bootId } from '../../platform/linux/boot-id.ts';
import { runTool } from '../../platform/tool.ts';
import type { HostSoftware, UpdateMeans } from '../../ports/host-software.ts';
import type { HostConfig } from '../config.ts';
import { isSystemdService } from '../setup/service.ts';
import { distributionUpgrade } from './distribution-upgrade.ts';
import { lockedVolumes } from './encrypted-volumes.ts';
import { oldGuests, rebootReason } from './old-code.ts';
import { UpdateScript } from './update-script.ts';

export function hostSoftware(
  config: Pick<HostConfig, 'file' | 'dataDir' | 'runDir'>,
): HostSoftware {
  const path = join(dirname(resolve(config.file)), 'update.sh');
  const script = new UpdateScript(join(config.dataDir, 'update'));
  return {
    bootId: bootId(),
    means: () => meansOf(path),
    runScript: (run) =>
      script.run(run, async () => {
        const means = await meansOf(path);
        if (means.problem !== null) throw new HoldfastError('conflict', means.problem);
        return means.script === null ? ['/bin/sh', '-c', distributionUpgrade] : [means.script];
      }),
    output: () => script.output(),
    rebootReason: () => rebootReason(config.runDir),
    lockedVolumes: () => lockedVolumes(),
    oldGuests: () => oldGuests(config.runDir),
    async reboot() {
      await runTool('systemctl', ['reboot', '--no-block'], { timeoutMs: 60_000 });
    },
  };
}

async function meansOf(path: string): Promise<UpdateMeans> {
  const canReboot = await isSystemdService();
  const file = await stat(path).catch(ifMissing(null));
  if (file === null) {
    const problem = `there is no ${path}, and only the systemd service upgrades the distribution`;
    return { script: null, canReboot, problem: canReboot ? null : problem };
  }
  const isOwn = [0, process.getuid?.()].includes(file.uid) && (file.mode & 0o022) === 0;
  const isFit = file.isFile() && isOwn && (file.mode & 0o100) !== 0;
  const problem = `${path} must be an executable file that only root can change`;
  return { script: path, canReboot, problem: isFit ? null : problem };
}
