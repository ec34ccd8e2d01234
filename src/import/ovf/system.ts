// Chooses one VM of an OVF, which may hold nested collections of them (a vApp), and one of the sizes that it offers.

import { assertAtMost, chooseVm, invalid, type Omissions } from '../foreign-vm.ts';
import type { XmlNode } from '../xml.ts';
import { appliesTo, isTrue, itemsOf } from './items.ts';
import { References } from './references.ts';

export interface OvfSystem {
  readonly name: string;
  readonly node: XmlNode;
  readonly hardware: XmlNode;
  readonly items: readonly XmlNode[];
  readonly references: References;
  /** The package has no other VM. */
  readonly isAlone: boolean;
}

interface Member {
  readonly name: string;
  readonly node: XmlNode;
  /** The outermost first. */
  readonly collections: readonly XmlNode[];
}

const collectionParts = new Set([
  'Info',
  'Name',
  'ProductSection',
  'VirtualSystem',
  'VirtualSystemCollection',
]);

export function systemOf(
  envelope: XmlNode,
  wanted: string | undefined,
  omissions: Omissions,
): OvfSystem {
  const members = membersOf(envelope, []);
  if (members.length === 0)
    throw invalid('The OVF has no VirtualSystem', 'Export the VM as OVF 1.0 or 2.0.');
  const { name, node, collections } = chooseVm(members, wanted, omissions);
  const [hardware, other] = node.all('VirtualHardwareSection');
  if (hardware === undefined) throw invalid('The OVF has no VirtualHardwareSection');
  if (other !== undefined) omissions.add('alternative hardware sections', 'the first is imported');
  for (const section of collections.flatMap(({ children }) => children))
    if (!collectionParts.has(section.name)) omissions.add(`${section.name} of the vApp`);
  const configuration = configurationOf(envelope, omissions);
  const properties = propertiesOf([...collections, node], configuration);
  omissions.addNames(
    'OVF properties',
    [...properties.keys()],
    'the guest gets no OVF environment',
    true,
  );
  return {
    name,
    node,
    hardware,
    items: itemsOf(hardware, configuration),
    references: new References(envelope, properties),
    isAlone: members.length === 1,
  };
}

function membersOf(parent: XmlNode, collections: readonly XmlNode[]): Member[] {
  return parent.children.flatMap((node) => {
    if (node.name === 'VirtualSystemCollection') return membersOf(node, [...collections, node]);
    if (node.name !== 'VirtualSystem') return [];
    return [{ name: node.value('Name') ?? node.attribute('id') ?? '', node, collections }];
  });
}

function configurationOf(envelope: XmlNode, omissions: Omissions): string {
  const sizes = envelope.all('DeploymentOptionSection/Configuration');
  const chosen =
    (sizes.find((one) => isTrue(one.attribute('default'))) ?? sizes[0])?.attribute('id') ?? '';
  for (const id of sizes.map((one) => one.attribute('id'))) {
    if (id !== chosen)
      omissions.add(`deployment option ${id}`, `the default, ${chosen}, is imported`);
  }
  return chosen;
}

/** Default values by `class.key.instance`. A value may refer to a property of an enclosing collection. */
function propertiesOf(owners: readonly XmlNode[], configuration: string): Map<string, string> {
  const values = new Map<string, string>();
  for (const section of owners.flatMap((owner) => owner.all('ProductSection'))) {
    for (const property of section.all('Property')) {
      const parts = [section.value('@class'), property.value('@key'), section.value('@instance')];
      const key = parts.filter(Boolean).join('.');
      assertAtMost(key.length, 1000, 'characters in the key of a property');
      const specific = property.all('Value').find((one) => appliesTo(one, configuration));
      const value = (specific ?? property).value('@value') ?? '';
      values.set(
        key,
        value.replace(/^\$\{(.+)\}$/, (_, outer: string) => values.get(outer) ?? ''),
      );
    }
  }
  return values;
}
