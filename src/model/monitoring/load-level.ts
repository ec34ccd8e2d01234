// When the use of CPU or memory counts as high. The CLI and the web UI add the same words to the figure.

export type LoadLevel = 'normal' | 'high' | 'very high';

/** `share` is from 0 to 1. It is rounded as it is shown, so that one percentage has one level. */
export function loadLevel(share: number): LoadLevel {
  const percent = Math.round(100 * share);
  return percent >= 95 ? 'very high' : percent >= 80 ? 'high' : 'normal';
}
