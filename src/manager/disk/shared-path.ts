// Checks that a file which a disk is about to move to lies on shared storage. In a local folder, or below a mount point
// that is not mounted, it would become the only copy of a disk that was replicated.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { Peer } from '../../peer/peer.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import type { DiskProvider } from '../../ports/disk-provider.ts';
import type { ManagerMessages } from '../messages.ts';

const probeTimeoutMs = 10_000;

/** The returned check passes if another of `vmHosts` can open the file, or if there is no other. */
export function createSharedPathCheck(
  untypedPeer: Peer,
  paths: Pick<DiskProvider, 'probe'>,
  vmHosts: () => readonly HostId[],
): (file: string) => Promise<void> {
  const peer = typedPeer<ManagerMessages>(untypedPeer);
  peer.on('manager.canOpenPath', (_from, { path }, _payload, reply) => {
    paths.probe([path], probeTimeoutMs).then(
      ({ problem }) => reply.ok(problem === null),
      () => reply.ok(false),
    );
  });

  return async (path) => {
    const others = vmHosts().filter((host) => host !== untypedPeer.self);
    const answers = await Promise.all(
      others.map((host) =>
        peer.ask(host, 'manager.canOpenPath', { path }, 2 * probeTimeoutMs).catch(() => false),
      ),
    );
    if (others.length === 0 || answers.includes(true)) return;
    const text = `no other host can open the new file, so ${untypedPeer.self} would have the only copy`;
    const todo = 'Choose a folder on storage that every host has mounted at the same path.';
    throw new HoldfastError('path-unusable', text, { todo });
  };
}
