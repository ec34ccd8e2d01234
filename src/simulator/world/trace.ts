// The trace of a run: the hosts' logs, with names in place of IDs.

import type { Manager } from '../../manager/api.ts';
import type { LogFields } from '../../ports/log.ts';
import { tracedEvents } from '../../scenario/logged-events.ts';

export function isTraced(room: string, fields: LogFields | undefined): boolean {
  return room !== 'events' || tracedEvents.has(fields?.['event']);
}

/** Replaces the ids of VMs and objects in a line by names such as `web-1` and `web-1/disk0`; also in the text of a
 * fault. */
export class Names {
  readonly #managers: () => readonly Manager[];
  readonly #names = new Map<string, string>();

  constructor(managers: () => readonly Manager[]) {
    this.#managers = managers;
  }

  inText(text: string): string {
    return text.replace(/[0-9a-f]{32}/g, (id) => {
      if (!this.#names.has(id)) this.#learn();
      return this.#names.get(id) ?? id;
    });
  }

  #learn(): void {
    for (const manager of this.#managers()) {
      for (const { id, name } of manager.vms()) {
        this.#names.set(id, name);
        for (const object of manager.vm(id).objects) {
          const part = object.kind === 'namespace' ? object.kind : object.name;
          this.#names.set(object.object, `${name}/${part}`);
        }
      }
    }
  }
}
