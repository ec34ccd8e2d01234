// Tracks whether the guest has its heartbeat port or agent port open. An agent that exits closes its port, and so does
// a reboot; a hung guest keeps it open. That distinguishes a hung guest from one whose agent was stopped on purpose.

import type { QmpClient, QmpObject } from './qmp.ts';

/** Ports on which a guest reports, named like their character devices. Each port has an id, because QEMU reports the
 * opening and closing only of ports with an id. */
export const reportPorts = ['heartbeat', 'agent'] as const;

export const portId = (port: (typeof reportPorts)[number]): string => `port-${port}`;

export async function isAgentPortOpen(qmp: QmpClient): Promise<boolean> {
  const devices = (await qmp.execute('query-chardev')) as readonly QmpObject[];
  return devices.some((one) => one['label'] === 'agent' && one['frontend-open'] === true);
}

export class ReportPorts {
  readonly #open = new Set<string>();

  get areAllClosed(): boolean {
    return this.#open.size === 0;
  }

  /** Asks QEMU which ports are open, because events may have been missed. */
  async refresh(qmp: QmpClient): Promise<void> {
    const devices = (await qmp.execute('query-chardev')) as readonly QmpObject[];
    for (const port of reportPorts) {
      const device = devices.find(({ label }) => label === port);
      this.#set(portId(port), device?.['frontend-open'] === true);
    }
  }

  /** Takes the data of a VSERPORT_CHANGE event. */
  changed({ id, open }: QmpObject): void {
    if (reportPorts.some((port) => portId(port) === id)) this.#set(id as string, open === true);
  }

  #set(id: string, isOpen: boolean): void {
    if (isOpen) this.#open.add(id);
    else this.#open.delete(id);
  }
}
