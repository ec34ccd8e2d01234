// Presents the stored member list and the key of the cluster CA to the host, and keeps this host's own entry correct.

import type { Member as HostMember, MemberList } from '../host/members.ts';
import type { CaKeyStore, CaRotationStore } from '../host/options.ts';
import { mappedList } from '../model/primitives/mapped-list.ts';
import { type Member, type Members, readMembers } from '../platform/net/members.ts';
import type { Log } from '../ports/log.ts';
import type { HostCredentials } from './ca/host-credentials.ts';
import { RotationStore } from './ca/rotation-store.ts';
import { hasForeignCaKey, readCaKey, requireCaKey, saveCaKey, sharedCaKeyPath } from './ca-key.ts';
import type { HostConfig } from './config.ts';
import { confirmCaKey, correctOwnEntry, markCa } from './own-entry.ts';

/** Corrects this host's entry at once, so call it only when the host listens on its addresses. */
export async function openMemberPorts(
  config: HostConfig,
  members: Members,
  certificates: HostCredentials,
  log?: Log,
): Promise<{ members: MemberList; caKey: CaKeyStore; caRotation: CaRotationStore }> {
  const caRotation = new RotationStore(config, members, certificates);
  // A key that cannot be read must not keep the host from running its guests.
  const findsCaKey = async () => (await readCaKey(config).catch(() => null)) !== null;
  let hasCaKey = await findsCaKey();
  if (await hasForeignCaKey(config).catch(() => false))
    log?.warn(`${sharedCaKeyPath(config.dataDir)} is ignored: it is not the key of the present CA`);
  let { marks } = caRotation;
  const correct = () =>
    [correctOwnEntry(config, members, hasCaKey), markCa(config.name, members, marks)].includes(
      true,
    );
  // A host that has missed a rotation has the key of another CA.
  const holders = () =>
    members.list().flatMap(({ name, issuer, ca }) => (issuer && ca === marks.ca ? name : []));
  correct();
  return {
    members: {
      list: mappedList(members.list, asHost),
      removed: () =>
        members
          .all()
          .filter((member) => member.removed === true)
          .map(asHost),
      all: () => [...members.all()],
      isRemoved: (host) => members.get(host)?.removed === true,
      isLastIssuer: (host) => holders().length === 1 && holders().includes(host),
      remove: (host) => members.remove(host),
      merge(entries, sender) {
        const list = readMembers(entries);
        const hasChanged = members.mergeInBackground(list, sender);
        const wasCorrected = correct();
        return confirmCaKey(config.name, members, sender, list) || wasCorrected || hasChanged;
      },
    },
    caRotation,
    caKey: {
      async refresh() {
        hasCaKey = await findsCaKey();
        ({ marks } = caRotation);
        correct();
      },
      holders,
      read: () => requireCaKey(config),
      async install(key) {
        await saveCaKey(config, key);
        hasCaKey = true;
        correct();
      },
    },
  };
}

/** A host of a kind that only newer builds know is treated as a witness: it is given neither guests nor data. */
function asHost(member: Member): HostMember {
  const isKnown = member.kind === 'full' || member.kind === 'witness';
  return isKnown ? (member as HostMember) : { ...member, kind: 'witness' };
}
