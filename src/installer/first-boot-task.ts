// What the installer leaves for the first boot of the new system, and what that system says on its console.

import { ipVersion } from '../model/network/ip.ts';
import { printableLines } from '../model/text/printable.ts';
import { writeFileDurably } from '../platform/disk/durable-file.ts';
import { ipOf, mainInterface, type Plan } from './plan.ts';

/** holdfast-first-boot.service runs while this file exists. Only root can read it. */
export const firstBootFile = '/var/lib/holdfast-installer/first-boot.json';
export const noticeFile = '/etc/issue.d/holdfast.issue';

export interface FirstBootTask extends Pick<Plan, 'name' | 'kind' | 'site' | 'membership'> {
  readonly haIp: string;
  readonly storageIp: string;
  /** The interface that has `haIp`. */
  readonly mainInterface: string;
  /** The UUID of the LUKS volume, whose key is still to be bound to PCR 7. */
  readonly unboundVolume: string | null;
  /** The last token that the join code was exchanged for. It lets an interrupted join end after the invitation has. */
  readonly fetchedToken?: string | undefined;
}

export function firstBootTask(plan: Plan, unboundVolume: string | null): FirstBootTask {
  const { name, kind, site, membership, network } = plan;
  return {
    ...{ name, kind, site, membership, unboundVolume },
    haIp: ipOf(network.main),
    storageIp: ipOf(network.storage ?? network.main),
    mainInterface: mainInterface(network),
  };
}

export const saveFirstBootTask = (task: FirstBootTask): Promise<void> =>
  writeFileDurably(firstBootFile, `${JSON.stringify(task)}\n`);

/** Text for agetty, to which a backslash begins an escape. */
export const noticeText = (text: string): string =>
  `${printableLines(text).replaceAll('\\', '\\\\')}\n`;

/** agetty fills in the interface's address, so the notice follows a change of it. */
export function webUiNotice({ haIp, mainInterface }: FirstBootTask, port: number): string {
  const host = ipVersion(haIp) === 4 ? `\\4{${mainInterface}}` : `[\\6{${mainInterface}}]`;
  return `Web UI: https://${host}:${port}/\n`;
}
