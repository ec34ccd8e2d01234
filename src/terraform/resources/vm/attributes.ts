// The attributes of `holdfast_vm`: the request that creates a VM, with its power state, and with labelled disks.

import { byKey, keysWhere } from '../../../model/vm/settings/values.ts';
import {
  type Attribute,
  type Attributes,
  adjusted,
  innerAttributes,
  routeAttributes,
  type Shape,
  textAttribute,
} from '../../schema/attributes.ts';

const chosen = { use: 'chosen' } as const;

const request = adjusted(routeAttributes('POST /v1/vms', 'body'), {
  // What `holdfast apply` keeps if a definition lacks it.
  boot: chosen,
  ...byKey(
    keysWhere((it) => it.isChosen),
    () => chosen,
  ),
  project: {
    ...chosen,
    meaning: 'The project that the VM belongs to. `""` takes it out of its project.',
  },
  nics: {
    meaning:
      'A network card. Without labels, cards are told apart by `mac`, then by their network. Its `filter`, `addresses`, `floating`, `allow` and `firewall` change at once, and each is left alone until the block has it.',
  },
  'nics.bridge': {
    meaning:
      'Linux bridge to attach to, such as the `bridge` of a `holdfast_private_network`. Give either this or `user`.',
  },
  'nics.privateNetwork': null,
  'nics.mac': chosen,
  'nics.label': chosen,
  'nics.guestName': chosen,
  'nics.firewall.groups': {
    meaning: 'Names or ids of firewall groups, in the order in which their rules are tried.',
  },
  'disks.label': null,
  // A URL may have a password, or a signature in its query.
  'disks.from': { isSensitive: true },
  'disks.sizeBytes': {
    ...chosen,
    meaning: 'It can only grow. Give this, `from`, `path` or `image`.',
  },
  'disks.storage': chosen,
  'disks.format': chosen,

  cpus: { defaultValue: 1 },
  cloudInit: { meaning: 'Gives the guest a NoCloud seed, with the name of the VM as host name.' },
  'cloudInit.userData': { isSensitive: true },
  'cloudInit.unattend': { isSensitive: true },
  'cloudInit.ip': {
    labelName: 'nic',
    meaning: 'The address of one card. `nic` is its label, or a name such as `nic0`.',
  },
  'cloudInit.ip.address': { meaning: '`dhcp`, or an address such as `192.0.2.50/24`.' },
  cdrom: { meaning: 'An ISO image in the CD-ROM drive.' },
  cdrom2: { meaning: 'An ISO image in a second drive.' },
  'cdrom.from': { use: 'required', isSensitive: true },
  'cdrom2.from': { use: 'required', isSensitive: true },

  // Only uploads, plans and Holdfast itself set these.
  'cdrom.sizeBytes': null,
  'cdrom2.sizeBytes': null,
  efivars: null,
  skipRuleCheck: null,
  deviceNames: null,
  'cloudInit.userDataRevision': null,
  'cloudInit.removedKeys': null,
});

const disk: Attributes = {
  name: textAttribute('reported', 'Its name in Holdfast, such as `disk1`.'),
  ...innerAttributes(request['disks']?.shape as Shape),
};

/** A label, unlike a position, still means the same disk after another is removed. */
const disks: Attribute = {
  shape: { kind: 'map', item: { kind: 'object', attributes: disk } },
  use: 'required',
  meaning: 'A disk. Its label identifies it; the order counts only when the VM is created.',
};

const card: Attributes = {
  name: textAttribute('reported', 'Its name in Holdfast, such as `nic1`.'),
  ...innerAttributes(request['nics']?.shape as Shape),
};

const source: Attributes = {
  from: textAttribute('required', 'Name or id of a template, or of another VM.'),
  snapshot: textAttribute('optional', 'Clone it as it was at this snapshot.'),
  full: {
    shape: { kind: 'bool' },
    use: 'optional',
    meaning: 'Copy all data. Otherwise a disk on Ceph is linked to its source.',
  },
};

export const vmAttributes: Attributes = {
  id: textAttribute('reported', 'Id of the VM. It survives a rename.'),
  ...request,
  disks,
  nics: {
    ...(request['nics'] as Attribute),
    shape: { kind: 'list', item: { kind: 'object', attributes: card } },
  },
  clone: {
    shape: { kind: 'object', attributes: source },
    use: 'optional',
    meaning:
      'Create the VM as a clone. Settings that the configuration leaves out are those of the source, and are kept.',
  },
  power: {
    ...textAttribute('optional', '`running` or `off`.'),
    defaultText: '`running`; `off` for a template',
    defaultValue: 'running',
  },
};
