// `host confirm-off`: an admin states that a host is off, so its guests cannot write to their disks at paths any more.
// The statement covers the writers that are listed now. See docs/internals/protocols/shared-disks.md.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { namesText } from '../../model/text/names-text.ts';
import type { HostOffReply } from '../../schema/cluster/cluster.ts';
import { allPathWriters, markOff } from '../../storage/api/path-writer-lists.ts';
import type { HostContext } from '../context/host.ts';
import { isOnline } from '../services/vm/views.ts';

export async function confirmOff(context: HostContext, name: string): Promise<HostOffReply> {
  const { self, storage, ha, events } = context;
  const host = name as HostId;
  const installation = context.installationOf(host);
  const listed = allPathWriters(storage).filter(({ writer }) => writer.host === host);
  if (installation === null && listed.length === 0)
    throw new HoldfastError('unknown-host', `The cluster has no host ${name}`);
  const isUp =
    ha.hosts().some((it) => it.host === host && (isOnline(it) || it.isBeyondLostLink)) ||
    storage.reachableHosts().includes(host);
  // While a new machine runs under the name, the statement can only be about the former one.
  const covered = listed.filter(
    ({ writer }) => !writer.isOff && (!isUp || writer.installation !== installation),
  );
  if (isUp && covered.length === 0) {
    throw new HoldfastError('conflict', `${host} is not off: it answers, as seen from ${self}`, {
      hint: 'If you have just switched it off, try again in a few seconds.',
    });
  }
  const nameOf = ({ vm }: (typeof covered)[number]): string => storage.vm(vm)?.name ?? vm;
  const results = await Promise.allSettled(covered.map((one) => markOff(context, one)));
  const namesOf = (status: string) =>
    [...new Set(covered.filter((_, at) => results[at]?.status === status).map(nameOf))].sort();
  const vms = namesOf('fulfilled');
  if (vms.length > 0)
    events.emit('host.confirmedOff', `An admin has stated that ${host} is off`, undefined, {
      host,
    });
  const failure = results.find((one) => one.status === 'rejected');
  if (failure === undefined) return { host, vms };
  const { code, reason } = asHoldfastError(failure.reason);
  const text = `That ${host} is off cannot be recorded for ${namesText(namesOf('rejected'))}: ${reason}`;
  throw new HoldfastError(code, text, {
    hint: 'It is recorded for the other VMs. Repeat the command when these can be reached.',
  });
}
