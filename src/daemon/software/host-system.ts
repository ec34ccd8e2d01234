// The `HostSystem` port of a real host.

import { access, readFile } from 'node:fs/promises';
import { release, uptime } from 'node:os';
import { join, resolve } from 'node:path';
import { mainDeviceName } from '../../model/device.ts';
import { deviceNumbersOf } from '../../platform/linux/block-device-info.ts';
import { drivesBelow } from '../../platform/linux/drives.ts';
import { runTool } from '../../platform/tool.ts';
import { identityFile } from '../../ports/device.ts';
import type { HostSystem } from '../../ports/host-system.ts';
import { type HostConfig, statePaths } from '../config.ts';

export function hostSystem(
  config: Pick<HostConfig, 'file' | 'dataDir' | 'kind' | 'hypervisor'>,
): HostSystem {
  const usesQemu = config.kind === 'full' && config.hypervisor.driver === 'qemu';
  return {
    uptimeMs: () => 1000 * uptime(),
    installed: async () => ({
      os: osNameIn(await readFile('/etc/os-release', 'utf8').catch(() => '')),
      kernel: release(),
      qemu: usesQemu ? await qemuVersion() : null,
      node: process.versions.node,
      configFile: resolve(config.file),
      dataDir: config.dataDir,
    }),
    async drivesOf(device) {
      const { store, members } = statePaths(config.dataDir);
      const [folder, mark] =
        device === mainDeviceName ? [store, members] : [device, join(device, identityFile)];
      const numbers = await deviceNumbersOf(folder);
      // An empty mount point is on another drive, whose serial number would have the wrong drive pulled.
      await access(mark);
      return drivesBelow(numbers);
    },
  };
}

/** See os-release(5). */
function osNameIn(text: string): string | null {
  return /^PRETTY_NAME=(["']?)(.{1,100})\1$/m.exec(text)?.[2] ?? null;
}

async function qemuVersion(): Promise<string | null> {
  const said = await runTool('qemu-system-x86_64', ['--version']).catch(() => '');
  return /version (.{1,100})/.exec(said)?.[1] ?? null;
}
