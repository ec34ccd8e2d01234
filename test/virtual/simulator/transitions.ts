// The content of a golden log: the transitions of each host and each VM, in order and without times. It is built from
// states and event types, not from message texts, so neither a change of timing nor one of wording rewrites it.

const failoverEvents = /^failover\.(detected|waiting|placed|started|failed)$/;
const storageEvents = /^(storage\.(?!resync|partialAdded|partialRemoved)|vm\.disk)/;
const guestEvents = /^vm\.(silent|hung|panicked)$/;
/** A host's own HA state in the trace, such as `3.000s h1/ha: h1: election -> master`. */
const hostState = /^\S+ (\S+)\/ha: \1: (\w+) -> (\w+)/;

export class Transitions {
  /** Subject -> aspect -> steps. */
  #subjects = new Map<string, Map<string, string[]>>();

  guestChanged(machine, guest) {
    this.#add(`vm ${guest.name}`, `guest on ${machine.name}`, guest.state);
  }

  emitted(machine, { type, vmName }) {
    const subject = vmName === undefined ? `host ${machine.name}` : `vm ${vmName}`;
    const step = type.slice(type.indexOf('.') + 1);
    if (failoverEvents.test(type)) this.#add(subject, `failover by ${machine.name}`, step);
    else if (guestEvents.test(type)) this.#add(subject, `guest on ${machine.name}`, step);
    else if (storageEvents.test(type)) {
      // Disks change independently of each other, so only the kinds of events are kept, in alphabetical order.
      const steps = this.#steps(subject, 'storage events');
      if (!steps.includes(step)) steps.push(step);
      steps.sort();
    }
  }

  traceLine(line: string) {
    const [, host, before, after] = hostState.exec(line) ?? [];
    if (host === undefined) return;
    this.#add(`host ${host}`, 'state', before);
    this.#add(`host ${host}`, 'state', after);
  }

  toString() {
    const lines: string[] = [];
    for (const [subject, aspects] of byName(this.#subjects)) {
      lines.push(subject);
      for (const [aspect, steps] of byName(aspects)) {
        lines.push(`  ${aspect}: ${steps.join(aspect === 'storage events' ? ', ' : ' -> ')}`);
      }
    }
    return `${lines.length > 0 ? lines.join('\n') : 'no transitions'}\n`;
  }

  #add(subject: string, aspect: string, step: string) {
    const steps = this.#steps(subject, aspect);
    if (steps.at(-1) !== step) steps.push(step);
  }

  #steps(subject: string, aspect: string) {
    const aspects = this.#subjects.get(subject) ?? new Map();
    this.#subjects.set(subject, aspects);
    if (!aspects.has(aspect)) aspects.set(aspect, []);
    return aspects.get(aspect) as string[];
  }
}

function byName<T>(map: Map<string, T>) {
  return [...map].sort(([a], [b]) => a.localeCompare(b, 'en', { numeric: true }));
}
