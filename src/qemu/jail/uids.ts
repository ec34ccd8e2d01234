// The uids of jailed guests. A guest runs as the first uid plus its own pid, so no two running guests share one, even
// under different daemons, and nothing has to be allocated or remembered.

/** The number of pids that Linux can have (PID_MAX_LIMIT). */
export const uidCount = 2 ** 22;
/** Above the ranges of subordinate ids, systemd containers, SSSD and FreeIPA. */
export const defaultFirstUid = 504 * uidCount;
/** Lower ids are given to users as subordinate ids, and some programs take higher ones for negative. */
export const firstUidRange = { minimum: 2 ** 30, maximum: 2 ** 31 - 2 * uidCount };

/** Whether the process is a jailed guest, whatever first uid was configured when it started. That is why a first uid is
 * a multiple of `uidCount`. */
export function isJailUid(uid: number, pid: number): boolean {
  return uid >= firstUidRange.minimum && uid % uidCount === pid;
}
