// Schemas of the cluster address.

import { Type } from 'typebox';
import { closed, field, type Infer, text, textOrNull } from '../common.ts';

export const ClusterAddressRequestSchema = closed({
  address: field(
    Type.String({ maxLength: 64, description: 'an address such as 192.0.2.10/24' }),
    "A free IPv4 or IPv6 address, with the prefix length of the hosts' subnet.",
  ),
});

const Candidate = closed({
  name: text('Name of the host.'),
  interface: textOrNull('Where it would hold the address; null if it cannot.'),
  problem: textOrNull('Why it cannot, or does so only as the last resort.'),
});

export const ClusterAddressSchema = closed({
  address: textOrNull('With its prefix length; null if none is set.'),
  url: textOrNull('Of the API and the web UI; null while remote access is off.'),
  holder: textOrNull('The host that answers for the address.'),
  hosts: field(Type.Array(Candidate), 'All hosts, if an address is set.'),
});

export type ClusterAddressReply = Infer<typeof ClusterAddressSchema>;
