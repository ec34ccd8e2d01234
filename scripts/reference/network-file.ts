// docs/reference/network-file.md: the YAML file of `network apply`.

import { InterfaceEntrySchema } from '../../src/schema/network/host-network.ts';
import { keysOf, keyTable } from './keys.ts';
import { block, page } from './markdown.ts';

const outline = `
interfaces:        # what all listed hosts have
  NAME: {KEY: VALUE}
hosts:
  HOST:            # its further interfaces, and keys that replace the common ones
    NAME: {KEY: VALUE}
`;

export function networkFilePage(): string {
  return page('Network file', 'src/schema/network/host-network.ts', [
    '`holdfast network apply` reads this YAML file. [Host networks](../operating/host-networks.md) has an example, and [File syntax](file-syntax.md) the rules for encodings, values and errors.',
    block('yaml', outline),
    'A name has at most 15 letters, digits, dots, hyphens and underscores. It begins with a letter, but not with `hf`. A port that a bond, a bridge or a VLAN interface names needs no entry of its own. Each part of the file has at most 64 interfaces.',
    '## Keys of an interface',
    keyTable(keysOf(InterfaceEntrySchema)),
    'A bond is made of ports. A bridge has one uplink: a port, a bond or a VLAN interface. A VLAN interface is on a port, a bond or a bridge; put it on the bridge if guests use the same VLAN. The members of bonds and bridges have no addresses. VLAN 1 is the untagged network of a bridge.',
  ]);
}
