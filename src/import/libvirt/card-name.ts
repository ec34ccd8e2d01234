// The name that Linux gives a network card of a libvirt domain.

import { nameInQemu } from '../card-names.ts';
import type { XmlNode } from '../xml.ts';

const part = (node: XmlNode, key: string): number => Number(node.value(`address@${key}`) ?? 0);
const hasAddress = (node: XmlNode): boolean => node.value('address@slot') !== undefined;

/** The guest's bus numbers by libvirt's. libvirt counts its controllers, and the firmware numbers them depth first, by address. */
function busNumbers(domain: XmlNode): Map<number, number> {
  const order = (node: XmlNode): number => part(node, 'slot') * 8 + part(node, 'function');
  const bridges = domain
    .all('devices/controller')
    .filter((node) => node.attribute('type') === 'pci' && hasAddress(node))
    // An expander bus has numbers of its own, from 255 down.
    .filter((node) => !node.attribute('model')?.includes('expander'))
    .slice(0, 255)
    .sort((a, b) => order(a) - order(b));
  const numbers = new Map<number, number>();
  function visit(index: number): void {
    if (numbers.has(index)) return;
    numbers.set(index, numbers.size);
    for (const node of bridges)
      if (part(node, 'bus') === index) visit(Number(node.value('@index')));
  }
  visit(0);
  return numbers;
}

export function cardNamesOf(domain: XmlNode): (card: XmlNode) => string | undefined {
  const isQ35 = domain.value('os/type@machine')?.includes('q35') === true;
  const buses = busNumbers(domain);
  return (card) => {
    const index = Number(card.value('acpi@index'));
    if (index > 0) return `eno${index}`;
    const bus = buses.size === 1 ? part(card, 'bus') : buses.get(part(card, 'bus'));
    if (!hasAddress(card) || bus === undefined) return undefined;
    const name = nameInQemu(isQ35, bus, part(card, 'slot'));
    const fn = part(card, 'function');
    return name && (fn > 0 || card.value('address@multifunction') === 'on')
      ? `${name}f${fn}`
      : name;
  };
}
