// Escapes the characters with which text could control a terminal or forge a line. The escapes are those of JSON, so
// escaping a JSON document leaves its value unchanged.

/** C0 and C1 controls, the marks that reorder bidirectional text, and the Unicode line separators. */
const controls = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;
const shortEscapes: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/** For a value that must stay within its line. */
export function printable(text: string): string {
  return text.replace(controls, escaped);
}

/** Leaves newlines and tabs. */
export function printableLines(text: string): string {
  return text.replace(controls, (found) => ('\n\t'.includes(found) ? found : escaped(found)));
}

function escaped(character: string): string {
  return shortEscapes[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
