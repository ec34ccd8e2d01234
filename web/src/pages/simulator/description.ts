// What a scenario says about itself.

/** The paragraphs of the comment with which a scenario opens, without its references for developers. */
export function descriptionOf(text: string): string[] {
  const comment = /^(#.*\n)+/.exec(text)?.[0] ?? '';
  return comment
    .replace(/^# ?/gm, '')
    .replace(/\s*\(patent,[^)]*\)/g, '')
    .split(/\n{2,}/)
    .filter((paragraph) => paragraph.trim() !== '');
}
