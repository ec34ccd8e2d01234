// Runs the daemon of the default host as a systemd service. The Debian package ships the units. For any other
// installation the same units are installed with the path of this program.

import { existsSync } from 'node:fs';
import { readFile, realpath } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { HoldfastError } from '../../model/errors.ts';
import { writeFileDurably } from '../../platform/disk/durable-file.ts';
import { runTool } from '../../platform/tool.ts';

const unit = 'holdfast.service';
/** Its stop empties the host when the operating system shuts down. */
const shutdownUnit = 'holdfast-shutdown.service';
const installedUnits = '/etc/systemd/system';
/** Relative to the installation. */
const packagedUnits = 'packaging/debian';
const packagedProgram = '/usr/bin/holdfast';
const systemdPath = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin'];

export interface ServiceState {
  readonly isInstalled: boolean;
  readonly isEnabled: boolean;
  /** How often systemd has restarted the daemon after an exit. */
  readonly restarts: number;
  /** The daemon has exited, and no other runs yet. */
  readonly hasFailed: boolean;
}

/** Only that daemon may change its machine. One of a demo or a lab just happens to run there. */
export async function isSystemdService(): Promise<boolean> {
  const cgroups = await readFile('/proc/self/cgroup', 'utf8').catch(() => '');
  return cgroups.split('\n').some((line) => line.endsWith(`/${unit}`));
}

/** Every call waits while systemd reloads its units, which can take long on a busy machine. */
const systemctl = (args: readonly string[]): Promise<string> =>
  runTool('systemctl', args, { timeoutMs: 120_000 });

/** The test of sd_booted(3). */
export const systemdRuns = (): boolean => existsSync('/run/systemd/system');

export async function serviceState(name = unit): Promise<ServiceState> {
  const properties = '--property=LoadState,UnitFileState,NRestarts,ActiveState,SubState';
  const text = await systemctl(['show', properties, name]);
  const value = (key: string): string => new RegExp(`^${key}=(.*)$`, 'm').exec(text)?.[1] ?? '';
  return {
    isInstalled: value('LoadState') !== 'not-found',
    isEnabled: value('UnitFileState') === 'enabled',
    restarts: Number(value('NRestarts')),
    hasFailed: value('ActiveState') === 'failed' || value('SubState') === 'auto-restart',
  };
}

/** Enables and starts the service. Returns the path of the unit if it had to be installed; an existing one is kept. */
export async function startService(): Promise<string | null> {
  try {
    const { isInstalled } = await serviceState();
    // A shutdown unit that exists is left as it is, so that an administrator can mask it.
    const added = (await serviceState(shutdownUnit)).isInstalled ? [] : [shutdownUnit];
    const missing = isInstalled ? added : [unit, ...added];
    for (const name of missing) await installUnit(name);
    if (missing.length > 0) await systemctl(['daemon-reload']);
    await systemctl(['enable', unit, ...added]);
    // Without --no-block this would wait for network-online.target, which can take minutes.
    await systemctl(['start', '--no-block', unit, ...added]);
    return isInstalled ? null : join(installedUnits, unit);
  } catch (cause) {
    throw new HoldfastError('conflict', `Cannot start ${unit}: ${(cause as Error).message}`, {
      cause,
      hint: 'The host is set up. Correct this, then run `holdfast host install-service`.',
    });
  }
}

async function installUnit(name: string): Promise<void> {
  const program = await realpath(process.argv[1] ?? '');
  const packaged = await readFile(join(program, '../..', packagedUnits, name), 'utf8');
  const text = unitFor(packaged, program, process.execPath);
  await writeFileDurably(join(installedUnits, name), text, 0o644);
}

/** Returns the packaged unit for a program at another path, which finds this Node first. */
export function unitFor(packaged: string, program: string, node: string): string {
  const path = [...new Set([dirname(node), ...systemdPath])].join(':');
  const environment = `Environment=${quoted(`PATH=${path}`)}`;
  return packaged
    .replaceAll(packagedProgram, () => quoted(program))
    .replace(/^\[Service\]$/m, (section) => `${section}\n${environment}`);
}

/** See "Quoting" in systemd.syntax(7); `%` begins a specifier. */
function quoted(word: string): string {
  return /^[\w/.:=@+-]+$/.test(word) ? word : JSON.stringify(word).replaceAll('%', '%%');
}

/** Returns the daemon's last error in the journal, or null. */
export async function lastServiceError(): Promise<string | null> {
  const args = ['--unit', unit, '--lines', '30', '--since=-2min', '--output', 'cat'];
  const lines = (await runTool('journalctl', args).catch(() => '')).split('\n');
  return lines.findLast((line) => line.startsWith('error: '))?.slice('error: '.length) ?? null;
}
