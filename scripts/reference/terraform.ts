// docs/reference/terraform.md: the attributes of the provider, its resources and its data sources.

import { connectionAttributes, connectionMeaning } from '../../src/terraform/connection.ts';
import { dataSources } from '../../src/terraform/data-sources.ts';
import { providerAddress } from '../../src/terraform/install.ts';
import { resources } from '../../src/terraform/resources/resources.ts';
import {
  type Attribute,
  type Attributes,
  inTerraformWords,
  type Shape,
  terraformName,
  writtenAttributes,
} from '../../src/terraform/schema/attributes.ts';
import { routeLink } from './api-subjects.ts';
import { code, page, table } from './markdown.ts';

const typeText = (shape: Shape): string =>
  'item' in shape ? `${shape.kind}(${typeText(shape.item)})` : shape.kind;

function defaultText({ use, defaultText = '' }: Attribute): string {
  if (use === 'required') return use;
  if (use === 'reported') return 'read-only';
  return use === 'chosen' ? `${defaultText} (kept)`.trim() : defaultText;
}

function rowsOf(attributes: Attributes, prefix = ''): string[][] {
  return Object.entries(attributes).flatMap(([key, attribute]) => {
    const { shape, meaning, isSensitive } = attribute;
    const name = prefix + terraformName(key, attribute);
    const inner = writtenAttributes(attribute);
    const type = inner === null ? typeText(shape) : 'item' in shape ? 'blocks' : 'block';
    const texts = [defaultText(attribute), meaning].map(inTerraformWords);
    const row = [code(name), `${type}${isSensitive ? ', sensitive' : ''}`, ...texts];
    return [row, ...rowsOf(inner ?? {}, `${name}.`)];
  });
}

const attributeTable = (attributes: Attributes): string =>
  table(['attribute', 'type', 'default', 'meaning'], rowsOf(attributes));

export function terraformPage(): string {
  return page('Provider for OpenTofu and Terraform', 'src/terraform/', [
    `The provider's source is ${code(providerAddress)}. Its attributes are the fields of the [API](api.md) in snake case. One that is marked *kept* keeps its value when you delete it from the configuration; the others return to their defaults.`,
    '## Provider',
    connectionMeaning,
    attributeTable(connectionAttributes),
    ...Object.entries(resources).flatMap(([name, { meaning, importSyntax, attributes }]) => [
      `## ${name}`,
      `${meaning} Import it as ${code(importSyntax)}.`,
      attributeTable(attributes),
    ]),
    '## Data sources',
    'Each has a list with the fields of a route, in snake case. VMs lack their cloud-init settings.',
    ...Object.entries(dataSources).flatMap(([name, { route, attributes }]) => [
      `### ${name}`,
      `The reply of ${routeLink(route)}.`,
      attributeTable(attributes),
    ]),
  ]);
}
