// A value as YAML.

import { Document, visit } from 'yaml';
import { printableLines } from '../model/text/printable.ts';

/** Quotes what a YAML 1.1 reader, such as Ansible's, would misread: `power: off` would be false. */
export function yamlText(value: unknown): string {
  const document = new Document(value, { compat: 'yaml-1.1', aliasDuplicateObjects: false });
  visit(document, {
    // Control characters are escaped on output, and only double quotes give an escape its meaning.
    Scalar(_key, node) {
      const text = node.value;
      if (typeof text === 'string' && printableLines(text) !== text) node.type = 'QUOTE_DOUBLE';
    },
  });
  return document.toString({ lineWidth: 0 });
}
