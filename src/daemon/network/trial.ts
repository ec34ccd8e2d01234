// A change of the machine's network on trial. Before anything changes, a timer of systemd is armed with a shell script
// that undoes it all, so a rollback needs neither the daemon nor the network. The trial's files are in /run, so a reboot
// undoes it too. See docs/internals/protocols/host-networks.md.

import { existsSync } from 'node:fs';
import { copyFile, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { quote } from 'shlex';
import { ifMissing } from '../../model/errors.ts';
import type { HostLayout } from '../../model/network/host-layout.ts';
import type { ExclusiveManager } from '../../model/network/host-report.ts';
import { syncFolder } from '../../platform/disk/durable-file.ts';
import { runTool } from '../../platform/tool.ts';
import type { NetworkTrial } from '../../ports/host-network.ts';
import {
  currentLink,
  keptFolder,
  liveFolder,
  prepareBoot,
  readKept,
  writeChange,
} from './kept-layout.ts';
import { filePrefix, networkdFiles } from './networkd-files.ts';
import { switchCommands } from './switch-script.ts';

const folder = '/run/holdfast-network';
const units = { apply: 'holdfast-network-trial', undo: 'holdfast-network-rollback' } as const;
const commandMs = 120_000;

/** `ifup -a` also brings up what is marked `auto`, and `ifup@` only what udev announces. */
const managerCommands: Readonly<Record<ExclusiveManager, { stop: string; start: string }>> = {
  ifupdown: {
    stop: "systemctl stop networking.service 'ifup@*.service'; ifdown -a --exclude=lo",
    start:
      'for name in $(ifquery --list --allow=hotplug); do systemctl restart --no-block "ifup@$(systemd-escape "$name").service"; done; systemctl restart --no-block networking.service',
  },
  NetworkManager: {
    stop: 'systemctl stop NetworkManager.service',
    start: 'rm -rf /run/NetworkManager/devices; systemctl start --no-block NetworkManager.service',
  },
};

const opening = 'PATH=/usr/sbin:/usr/bin:/sbin:/bin\numask 022\nfailed=';
/** Keeping and undoing exclude each other. A keeper that hangs must not hold the rollback up. */
const locking = `exec 9>${folder}.lock`;

/** `altered` has the bonds whose settings were changed by hand. */
export function trialScripts(
  trial: NetworkTrial,
  altered: readonly string[] = [],
): Record<'apply' | 'undo' | 'keep', string> {
  const { kept, wanted, takeover, spared, isHarmless } = trial;
  const { found = {}, stops = [] } = takeover ?? {};
  const id = quote(trial.id);
  const common = { rebuilt: [...Object.keys(found), ...altered], spared, isHarmless };
  const apply = [
    ...stops.map((manager) => managerCommands[manager].stop),
    ...switchCommands({
      ...common,
      from: { ...kept, ...found },
      to: wanted,
      files: `${keptFolder}/${trial.id}/files`,
    }),
    '[ -z "$failed" ]',
  ];
  const undo = [
    `${locking}; flock --wait 3 9`,
    `[ -d ${folder} ] || exit 0`,
    `if [ "$(timeout 3 readlink ${currentLink})" != ${id} ]; then`,
    `: >${folder}/undone`,
    `systemctl kill --signal=KILL ${units.apply}.service 2>/dev/null`,
    ...switchCommands({
      ...common,
      from: { ...found, ...wanted },
      to: layoutBefore(trial),
      files: `${folder}/before`,
    }),
    ...stops.map((manager) => managerCommands[manager].start),
    'fi',
    `rm -rf ${folder}`,
    `systemctl stop ${units.undo}.timer 2>/dev/null`,
    'exit 0',
  ];
  const keep = [
    `${locking}; flock --wait 3 9 || exit 1`,
    `[ -d ${folder} ] && [ ! -e ${folder}/undone ] || exit 0`,
    `ln -sfn ${id} ${keptFolder}/next && mv -T ${keptFolder}/next ${currentLink}`,
  ];
  const script = (lines: readonly string[]): string => `${[opening, ...lines].join('\n')}\n`;
  return { apply: script(apply), undo: script(undo), keep: script(keep) };
}

/** Other managers set up their own interfaces again. Those made by hand return as the kernel had them. */
function layoutBefore({ kept, takeover }: NetworkTrial): HostLayout {
  const byHand = Object.entries(takeover?.found ?? {}).filter(([name]) =>
    takeover?.byHand.includes(name),
  );
  return { ...kept, ...Object.fromEntries(byHand) };
}

function asUnit(unit: string, script: string, ...options: string[]): Promise<string> {
  const properties = ['Type=oneshot', 'Nice=-15', 'OOMScoreAdjust=-1000', 'DefaultDependencies=no'];
  const args = [
    '--quiet',
    '--collect',
    `--unit=${unit}`,
    ...properties.map((it) => `--property=${it}`),
  ];
  return runTool('systemd-run', [...args, ...options, '/bin/sh', join(folder, script)], {
    timeoutMs: commandMs,
  });
}

const systemctl = (...args: string[]): Promise<unknown> =>
  runTool('systemctl', args, { timeoutMs: commandMs }).catch(() => null);

export async function beginTrial(trial: NetworkTrial, altered: readonly string[]): Promise<void> {
  await rollBackTrial();
  const replaces = [...(await readKept()).replaces, ...(trial.takeover?.stops ?? [])];
  await writeChange('/', trial.id, trial.wanted, replaces);
  // Done now, so that keeping is a single rename.
  await prepareBoot('/', replaces);
  await mkdir(join(folder, 'before'), { recursive: true });
  for (const [name, content] of networkdFiles(layoutBefore(trial)))
    await writeFile(join(folder, 'before', name), content);
  // The files in force may say more than the layout, if somebody has edited them.
  for (const name of await readdir(liveFolder).catch(ifMissing([])))
    if (name.startsWith(filePrefix))
      await copyFile(join(liveFolder, name), join(folder, 'before', name));
  for (const [name, content] of Object.entries(trialScripts(trial, altered)))
    await writeFile(join(folder, name), content);
  await writeFile(join(folder, 'id'), trial.id);
  const timer = ['AccuracySec=100ms', 'RemainAfterElapse=no'].map((it) => `--timer-property=${it}`);
  await asUnit(units.undo, 'undo', `--on-active=${Math.round(trial.limitMs)}ms`, ...timer);
  const log = join(folder, 'log');
  await asUnit(units.apply, 'apply', `--property=StandardError=file:${log}`).catch(
    async (cause: Error) => {
      const said = (await readFile(log, 'utf8').catch(() => ''))
        .trim()
        .split('\n')
        .slice(-3)
        .join('; ');
      throw new Error(`systemd-networkd did not take the change: ${said || cause.message}`, {
        cause,
      });
    },
  );
}

export async function keepTrial(id: string): Promise<boolean> {
  if ((await readFile(join(folder, 'id'), 'utf8').catch(() => null)) === id)
    await runTool('/bin/sh', [join(folder, 'keep')], { timeoutMs: commandMs });
  if ((await readKept()).id !== id) return false;
  await syncFolder(keptFolder);
  await rollBackTrial();
  return true;
}

/** Of a trial that was kept, this only removes the timer and the files. */
export async function rollBackTrial(): Promise<void> {
  if (!existsSync(folder)) return;
  // The unit runs once, even if the timer starts it at the same moment.
  await systemctl('start', `${units.undo}.service`);
  // Without an id, the daemon has died before it armed the timer, and nothing was changed.
  if (existsSync(join(folder, 'id')))
    await runTool('/bin/sh', [join(folder, 'undo')], { timeoutMs: commandMs });
  await systemctl('stop', `${units.undo}.timer`);
  await rm(folder, { recursive: true, force: true });
}
