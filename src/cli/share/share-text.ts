// File shares as text.

import { formatSize } from '../../model/quantities.ts';
import { namesText } from '../../model/text/names-text.ts';
import { shareTones } from '../../model/vm/share.ts';
import type { Share } from '../../schema/vm/shares.ts';
import { listCell, sizeCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { pairs, tableOf, withNotes } from '../shell/tables.ts';
import { wordText } from '../tables/vm-word.ts';

const stateText = (io: Io, { state }: Share): string => wordText(io, [state, shareTones[state]]);

export function shareTable(io: Io, shares: readonly Share[]): string {
  if (shares.length === 0) return 'There are no shares. Create one with `holdfast share create`.\n';
  const hasProjects = shares.some(({ project }) => project !== undefined);
  return tableOf(io, shares, (share) => ({
    NAME: share.name,
    ...(hasProjects && { PROJECT: share.project ?? '-' }),
    STATE: stateText(io, share),
    HOST: share.host ?? '-',
    ADDRESS: share.address ?? '-',
    SIZE: sizeCell(share.sizeBytes),
    CLIENTS: listCell(share.clients, namesText(share.clients, 3, ' ') || 'none'),
    NOTE: share.problem ?? '',
  }));
}

export const clientNotes = ({ name, clients }: Share): string[] =>
  clients.length > 0
    ? []
    : [
        `Nobody may mount it. Add a client with \`holdfast share set ${name} --add-client ADDRESS\`.`,
      ];

export function shareText(io: Io, share: Share): string {
  const rows = pairs(io, [
    ['Name', share.name],
    ['Project', share.project],
    ['State', stateText(io, share)],
    ['Note', share.problem],
    ['Host', share.host ?? '-'],
    ['Address', share.address ?? '-'],
    ['Size', share.disk === null ? 'no disk' : `${formatSize(share.sizeBytes)} on ${share.disk}`],
    ['Storage', share.storage],
    ['Clients', share.clients.length === 0 ? 'none' : [...share.clients]],
    ['fstab', share.fstab],
  ]);
  return withNotes(rows, clientNotes(share));
}
