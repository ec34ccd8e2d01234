// Counts and times, as all commands print them.

/** `1 VM`, `2 VMs`. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

/** `2026-01-31 12:00:00`, in UTC. */
export function timeText(wallTimeMs: number): string {
  return new Date(wallTimeMs).toISOString().slice(0, 19).replace('T', ' ');
}
