// docs/reference/feature-levels.md.

import { knownNeeds, oldestLevel, supportedLevel } from '../../src/model/feature-level.ts';
import { features } from '../../src/model/features.ts';
import { described, page, table } from './markdown.ts';

const needs = {
  rbd: 'has a disk on Ceph',
  'guest-devices': 'has optional hardware or I/O limits',
  hugepages: 'has huge pages',
  'numa-nodes': 'has NUMA nodes of its own',
  'small-sectors': 'has small sectors',
  'scsi-per-disk': 'has a SCSI controller for each disk',
  firmware: 'has UEFI firmware or a TPM',
  template: 'is a template',
  swap: 'has swap',
  share: 'is a file share',
  'scratch-disks': 'has a scratch disk',
  snapshots: 'has snapshots',
  checkpoints: 'has saved memory',
  standby: 'is a standby VM',
  'packet-filter': 'has a card with an address filter or a firewall',
  passthrough: 'has a PCI or USB device',
};

export function featureLevelsPage(): string {
  return page('Feature levels and needs', 'src/model/features.ts', [
    '## Levels',
    `A new cluster is at level ${supportedLevel}. A cluster of the last release is at level ${oldestLevel}, and gets these features when its [upgrade](../operating/upgrade.md#feature-levels) is finished.`,
    Object.values(features)
      .map(({ subject }) => `- ${subject}`)
      .join('\n'),
    '## Needs',
    "A VM's record lists the features that a host must know to run, change or repair it. Other hosts still vote on its objects.",
    table(['Need', 'The VM has this need if it'], described(knownNeeds, needs)),
  ]);
}
