// The context of a command that names none: the host on this machine.

import { existsSync } from 'node:fs';
import { configFileIn, defaultHostDir, findHost } from '../../daemon/setup/default-host.ts';
import { systemdRuns } from '../../daemon/setup/service.ts';

export interface LocalContext {
  readonly sockets: string[];
  /** What to do if no daemon answers. */
  readonly hint: string;
}

/** `socket`: where the daemon of the default directory listens. */
export async function localContext(socket: string, dir = defaultHostDir): Promise<LocalContext> {
  // The usual case does not touch the host's directory, whose disk may hang.
  if (existsSync(socket)) return { sockets: [socket], hint: startHint(configFileIn(dir)) };
  const host = await findHost(dir);
  if (host.kind !== 'found') {
    const hint =
      host.kind === 'hidden'
        ? 'Run the command as root, for example with sudo.'
        : 'This machine is not a host. Run `holdfast cluster init` or `holdfast host join`, or name a host with --context or --socket.';
    return { sockets: [socket], hint };
  }
  const { readConfig } = await import('../../daemon/config.ts');
  const config = await readConfig(host.configFile).catch(() => null);
  return { sockets: [config?.api.socket ?? socket], hint: startHint(host.configFile) };
}

function startHint(configFile: string): string {
  return `Start the daemon with \`${startCommand(configFile)}\`, or run \`holdfast doctor\`.`;
}

export function startCommand(configFile: string): string {
  const isService = configFile === configFileIn(defaultHostDir) && systemdRuns();
  return isService ? 'systemctl start holdfast' : `holdfast host run --config ${configFile}`;
}
