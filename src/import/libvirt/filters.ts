// The address filter that stands for the `filterref` of a libvirt interface. See https://libvirt.org/formatnwfilter.html.

import { parseRange } from '../../model/network/address-range.ts';
import type { ForeignNic, Omissions } from '../foreign-vm.ts';
import type { XmlNode } from '../xml.ts';

const macFilters = ['no-mac-spoofing', 'no-arp-mac-spoofing', 'vdsm-no-mac-spoofing'];
const ipFilters = ['clean-traffic', 'no-ip-spoofing', 'no-arp-spoofing', 'no-arp-ip-spoofing'];

export function readFilter(
  label: string,
  node: XmlNode | undefined,
  omissions: Omissions,
): Pick<ForeignNic, 'security' | 'firewall'> {
  if (node === undefined) return {};
  const name = node.attribute('filter') ?? '';
  const item = `${label}: filter ${name}`;
  if (![...macFilters, ...ipFilters].includes(name))
    return { security: { filter: 'mac' }, firewall: `the filter ${name}` };
  const addresses = node.all('parameter').flatMap((parameter) => {
    const [key = '', value = ''] = [parameter.attribute('name'), parameter.attribute('value')];
    if (['IP', 'IPV6'].includes(key) && parseRange(value) !== null) return value;
    if (key !== 'CTRL_IP_LEARNING') omissions.add(`${item}: ${key}=${value}`);
    return [];
  });
  if (macFilters.includes(name)) {
    omissions.add(item, 'replaced by filter=mac, which also blocks DHCP servers and routers');
    return { security: { filter: 'mac' } };
  }
  if (addresses.length > 0)
    omissions.add(item, 'replaced by filter=ip, which also blocks DHCP servers and routers');
  else
    omissions.addEssential(
      item,
      'no address is learned, so the card sends nothing until --filter-ip names one',
    );
  return { security: { filter: 'ip', addresses } };
}
