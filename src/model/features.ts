// The features that the last release lacks, and the feature level that each of them waits for.
// See docs/internals/protocols/feature-levels.md.

/** `subject` begins the feature's refusal, which goes on with "needs feature level 8". */
export const features = {
  fenceAgents: { level: 8, subject: 'A fence agent' },
  relayReconnect: { level: 8, subject: 'Changing a storage whose disks the daemon relays' },
  pathIdentity: { level: 8, subject: 'Recording what the path of a disk names' },
  ovaExport: { level: 8, subject: 'The export of a VM as an OVA' },
  ring: { level: 8, subject: 'The ring of a replica' },
  overlays: { level: 8, subject: 'An overlay of a snapshot' },
  snapshotExpiry: { level: 8, subject: 'The expiry of a snapshot' },
  snapshotWarning: { level: 8, subject: 'Changing when the status warns of a snapshot' },
  auditRetention: { level: 8, subject: 'Changing how long audit records stay' },
  cloneChanges: { level: 8, subject: 'Giving a clone a project or a size' },
  trunks: { level: 8, subject: 'A card that is a VLAN trunk' },
  unattend: { level: 8, subject: 'An answer file for Windows' },
  timeZone: { level: 8, subject: 'The time zone of a VM' },
  retentionPeriods: { level: 8, subject: 'Keeping hourly or yearly backups' },
  backupPins: { level: 8, subject: 'A pin or a note on a backup' },
  excludedDisks: { level: 8, subject: 'Excluding a disk from backups' },
  extraRuns: { level: 8, subject: 'Running a backup job without the role admin' },
  partialChange: {
    level: 8,
    subject: 'Changing a part of a setting through a host that cannot reach the VM',
  },
} as const;

export type Feature = keyof typeof features;
