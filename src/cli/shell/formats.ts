// The output formats. JSON and YAML carry the same fields.

import { Document, visit } from 'yaml';
import { printableLines } from '../../model/text/printable.ts';

export const outputFormats = ['table', 'json', 'yaml'] as const;
export type OutputFormat = (typeof outputFormats)[number];

/** The one result of a command. */
export function resultText(format: OutputFormat, value: unknown): string {
  return format === 'yaml' ? yamlText(value) : `${JSON.stringify(value, null, 2)}\n`;
}

/** One item of a stream: a line of JSON, or a YAML document. */
export function recordText(format: OutputFormat, value: unknown): string {
  return format === 'yaml' ? `---\n${yamlText(value)}` : `${JSON.stringify(value)}\n`;
}

/** Quotes what a YAML 1.1 reader, such as Ansible's, would misread: `power: off` would be false. */
function yamlText(value: unknown): string {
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
