// How much of its CPUs and memory a VM uses, wherever it runs. It slows nothing down: hosts only measure it.

export class GuestLoad {
  /** Share of the VM's memory that is resident. */
  memoryShare = 1;
  #cpuShare = 0;
  #sinceMs = 0;
  #busyBeforeMs = 0;

  setCpuShare(share: number, nowMs: number): void {
    this.#busyBeforeMs = this.busyMs(nowMs);
    this.#sinceMs = nowMs;
    this.#cpuShare = share;
  }

  /** The CPU time of each of its CPUs since the world began. */
  busyMs(nowMs: number): number {
    return this.#busyBeforeMs + (nowMs - this.#sinceMs) * this.#cpuShare;
  }
}
