// Runs the chosen parts of a benchmark, and prints the rows of its table.

export async function runParts(
  parts: Record<string, () => Promise<void>>,
  chosen: string[],
  usual = Object.keys(parts),
): Promise<void> {
  const unknown = chosen.find((name) => !(name in parts));
  if (unknown !== undefined) {
    console.error(`There is no part ${unknown}. The parts are ${Object.keys(parts).join(', ')}.`);
    process.exit(2);
  }
  for (const name of chosen.length > 0 ? chosen : usual) await parts[name]?.();
}

export const row = (...cells: string[]) => console.log(`| ${cells.join(' | ')} |`);

export function heading(...titles: string[]): void {
  console.log(`\n| ${titles.join(' | ')} |\n|${'---|'.repeat(titles.length)}`);
}
