// Why a host takes no VMs. Each host decides that for itself, enforces it, and reports it in its heartbeats. See
// docs/internals/protocols/maintenance.md.

export type DrainReason =
  | 'maintenance'
  /** Its operating system is shutting down. */
  | 'shutdown'
  /** It stops its guests for a `cluster shutdown`, or has stopped them. */
  | 'clusterShutdown'
  /** It has started again after a `cluster shutdown`, and waits for the other hosts. */
  | 'clusterStart';

/** Continues a sentence that begins with the host's name. */
export function drainText(reason: DrainReason): string {
  if (reason === 'maintenance') return 'is in maintenance';
  if (reason === 'clusterStart') return 'waits for the other hosts after a cluster shutdown';
  return reason === 'clusterShutdown' ? 'is stopped by a cluster shutdown' : 'is shutting down';
}
