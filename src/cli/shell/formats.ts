// The output formats. JSON and YAML carry the same fields.

import { stringify } from 'yaml';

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
  return stringify(value, { compat: 'yaml-1.1', lineWidth: 0, aliasDuplicateObjects: false });
}
