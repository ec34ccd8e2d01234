// The settings that say how Holdfast treats a running guest: for a copy, at a shutdown, and when its network fails.

import { maxShutdownGraceMs } from '../machine-settings.ts';
import { flag, type SettingTable } from './setting.ts';

export const operationSettings = {
  freeze: {
    type: flag,
    default: true,
    applies: 'now',
    copy: 'kept',
    meaning:
      'Have the guest agent freeze the file systems for a backup, snapshot or clone. Without that, the copy is as after a power cut.',
    option: '--freeze',
    help: 'whether backups, snapshots and clones freeze its file systems (default: yes)',
    changeHelp: 'whether backups, snapshots and clones freeze its file systems',
    shownAs: 'freeze',
    form: {
      part: 'devices',
      label: 'Freeze file systems',
      hint: 'Without the freeze, backups, snapshots and clones are as after a power cut.',
    },
  },
  shutdownGraceMs: {
    type: { kind: 'duration', min: 1000, max: maxShutdownGraceMs },
    applies: 'now',
    copy: 'kept',
    meaning: 'How long the guest may take to shut down before it is killed.',
    defaultText: "the host's `powerOffGrace`, and at least 10 min for Windows",
    option: '--shutdown-grace <duration>',
    help: 'how long it may take to shut down before it is killed; 90s, or 10m for Windows, unless set',
    shownAs: 'shutdown grace',
    form: {
      part: 'devices',
      label: 'Time to shut down',
      hint: 'After this time, a guest that was asked to shut down is killed.',
    },
  },
  whenNetworkFails: {
    type: { kind: 'choice', choices: ['migrate', 'stay'] },
    default: 'migrate',
    applies: 'now',
    copy: 'kept',
    meaning:
      'Whether the VM is live-migrated to another host when the bridge or VLAN of one of its cards is cut off on its own.',
    option: '--when-network-fails <action>',
    help: 'action when its bridge or VLAN is cut off on its host',
    shownAs: 'when network fails',
    form: {
      part: 'devices',
      label: 'When its network fails on its host',
      choices: { migrate: 'Migrate it', stay: 'Leave it there' },
    },
  },
} as const satisfies SettingTable;
