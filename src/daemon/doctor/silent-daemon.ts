// Tells a daemon that runs but does not answer from one that is down. Guests depend on the first, so it must not be stopped.

import { join } from 'node:path';
import { faultTexts } from '../../model/monitoring/host-faults.ts';
import { lockHolder, lockName } from '../../platform/disk/store-lock.ts';
import { type HostConfig, statePaths } from '../config.ts';
import { descriptorFault } from '../upkeep/host-faults.ts';
import { type Finding, findingsOf } from './finding.ts';

/** Null if no daemon has the host's store. */
export async function checkSilentDaemon({
  name,
  dataDir,
  api,
}: HostConfig): Promise<Finding | null> {
  const pid = await lockHolder(join(statePaths(dataDir).store, lockName));
  if (pid === null) return null;
  const { failed } = findingsOf('daemon');
  const text = `${name} runs as process ${pid}, but does not answer at ${api.socket}`;
  const descriptors = await descriptorFault(pid);
  const [shortage] = faultTexts(name, descriptors === null ? {} : { descriptors });
  if (shortage !== undefined)
    return failed(`${text}. ${shortage.text}`, `${shortage.fix}.`, 'daemon-silent');
  const fix = `It may be starting, or waiting for a device. Read its log, and run \`holdfast host why ${name}\` on another host. Its guests pause if you stop it.`;
  return failed(text, fix, 'daemon-silent');
}
