// Private networks: their VMs, and their state on each host.

import { Type } from 'typebox';
import { lastingBridgePattern } from '../../model/network/private-networks.ts';
import {
  closed,
  field,
  type Infer,
  integer,
  marked,
  Name,
  objects,
  optional,
  text,
  textOrNull,
  texts,
  vmIdAndName,
  written,
} from '../common.ts';

export const PrivateNetworkSchema = closed({
  name: text('Name of the network.'),
  bridge: text("Name of its bridge on every host. It is the network's id."),
  kind: field(
    Type.Enum(['defined', 'orphan', 'test']),
    '`orphan`: only VMs know it, as after a restore into another cluster. `test`: it joins the temporary VMs of a test. Both go with their last VM.',
  ),
  project: textOrNull('The project that it belongs to; null if none.'),
  vni: integer('Its VXLAN network identifier.'),
  vms: objects('The VMs that have a card on it. The member of a project sees only its own.', {
    ...vmIdAndName,
    cards: texts('Those cards.'),
  }),
});
export type PrivateNetworkReply = Infer<typeof PrivateNetworkSchema>;

export const PrivateNetworkDetailSchema = closed({
  ...PrivateNetworkSchema.properties,
  hosts: objects('The hosts that run VMs.', {
    host: text('Name of the host.'),
    state: field(
      Type.Enum(['ready', 'faulty', 'missing', 'unknown']),
      '`missing`: it has no bridge, and does not run the VMs. `faulty`: the bridge may not reach all hosts.',
    ),
    problem: textOrNull('Why it is not ready.'),
  }),
});
export type PrivateNetworkDetail = Infer<typeof PrivateNetworkDetailSchema>;

export const PrivateNetworkSavedSchema = closed({
  ...PrivateNetworkDetailSchema.properties,
  ...written,
});
export type PrivateNetworkSaved = Infer<typeof PrivateNetworkSavedSchema>;

export const PrivateNetworkParamsSchema = closed({
  network: field(marked('privateNetwork', Name), 'Name or bridge of the network.'),
});

export const PrivateNetworkRequestSchema = closed({
  name: field(Name, 'Name of the network. It is unique in the cluster.'),
  project: optional(
    marked('project', Name),
    "This project's VMs may use the network, and its operators may remove it.",
    'none; for the member of one project, that project',
  ),
  bridge: optional(
    marked(
      'orphanedNetwork',
      Type.String({
        pattern: lastingBridgePattern,
        description: 'the bridge of a private network, such as hfn0123456789ab',
      }),
    ),
    'Defines the orphaned network with this bridge, instead of a new one. It needs a role for the cluster.',
  ),
});
export type PrivateNetworkRequest = Infer<typeof PrivateNetworkRequestSchema>;
