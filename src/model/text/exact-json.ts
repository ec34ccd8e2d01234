// Finds what a JSON text would lose on its way into a record. Numbers are stored as 64-bit floats, and `JSON.parse`
// rounds to those silently, so the check needs the text.

const stringsAndNumbers = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
const maxShownLength = 40;

/** Returns why a number of this valid JSON text cannot be stored exactly, or null if all can. */
export function inexactNumber(json: string): string | null {
  for (const [token] of json.matchAll(stringsAndNumbers)) {
    if (token.startsWith('"')) continue;
    const value = Number(token);
    const stored = String(value);
    if (stored === token) continue;
    const shown = token.length > maxShownLength ? `${token.slice(0, maxShownLength)}...` : token;
    if (!Number.isFinite(value)) return `The number ${shown} is too large to store`;
    if (magnitude(token) !== magnitude(stored)) {
      return `The number ${shown} cannot be stored exactly: it would become ${stored}`;
    }
  }
  return null;
}

/** One spelling for each absolute value: `1.50`, `15e-1` and `0.15E1` all give `15e-1`. */
function magnitude(number: string): string {
  const [mantissa = '', exponent = '0'] = number.replace(/^-/, '').split(/e/i);
  const [integer = '', fraction = ''] = mantissa.split('.');
  const [, zeros = '', digits] = /^(0*)(\d*[1-9])?/.exec(integer + fraction) ?? [];
  if (digits === undefined) return '0';
  return `${digits}e${Number(exponent) + integer.length - zeros.length - digits.length}`;
}
