// The output formats. JSON and YAML carry the same fields.

export const outputFormats = ['table', 'json', 'yaml', 'csv'] as const;
export type OutputFormat = (typeof outputFormats)[number];

/** With the other formats, errors and progress are text. */
export const isStructured = (format: unknown): boolean => format === 'json' || format === 'yaml';

let yamlText: (value: unknown) => string;

/** Must precede output in the format. Few commands need the YAML library, and loading it takes time. */
export async function loadFormat(format: OutputFormat): Promise<void> {
  if (format === 'yaml') ({ yamlText } = await import('../../yaml/yaml-text.ts'));
}

/** The one result of a command. */
export function resultText(format: OutputFormat, value: unknown): string {
  return format === 'yaml' ? yamlText(value) : `${JSON.stringify(value, null, 2)}\n`;
}

/** One item of a stream: a line of JSON, or a YAML document. */
export function recordText(format: OutputFormat, value: unknown): string {
  return format === 'yaml' ? `---\n${yamlText(value)}` : `${JSON.stringify(value)}\n`;
}
