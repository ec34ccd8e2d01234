// The settings that make a VM a file share.

import { shareSerial } from '../share.ts';
import { clientSyntax, clientsProblem, maxShareClients, normalClients } from '../share-clients.ts';
import { flag, type SettingTable } from './setting.ts';

const share = { copy: 'kept' } as const;

export const shareSettings = {
  share: {
    type: flag,
    default: false,
    ...share,
    need: 'share',
    applies: 'start',
    meaning: `The VM is a file share: its Debian guest serves the disk with the serial number \`${shareSerial}\` over NFS 4. It needs cloud-init settings.`,
    option: '--share',
    help: 'make it a file share; `holdfast share create` is the usual way',
    changeHelp: 'whether it is a file share',
    shownAs: 'file share',
  },
  shareClients: {
    type: {
      kind: 'list',
      item: { kind: 'text', maxLength: 64, description: clientSyntax },
      maxItems: maxShareClients,
      description: `a list of at most ${maxShareClients} clients`,
    },
    default: [],
    normalise: normalClients,
    problem: clientsProblem,
    ...share,
    applies: 'now',
    meaning: `The clients that may mount the share, each as \`${clientSyntax}\`.`,
    changeMeaning: 'Replaces all clients of the share.',
    defaultText: 'nobody',
    option: '--share-client <client>',
    help: `the clients that may mount the share: ${clientSyntax} (repeatable)`,
    shownAs: 'share clients',
  },
} as const satisfies SettingTable;
