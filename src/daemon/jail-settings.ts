// What the jails of guests need from the host's configuration.

import type { JailSettings } from '../qemu/jail/jailer.ts';
import { diskSocket, type HostConfig } from './config.ts';

export function jailSettings(config: HostConfig): JailSettings {
  const { file, dataDir, runDir, devices, tls, hypervisor } = config;
  const keys = tls.caKey === null ? [tls.key] : [tls.key, tls.caKey];
  return {
    isEnabled: hypervisor.jail,
    firstUid: hypervisor.firstUid,
    privatePaths: [file, dataDir, ...keys, ...devices.map(({ path }) => path)],
    diskSocket: (vm, disk) => diskSocket(runDir, vm, disk),
  };
}
