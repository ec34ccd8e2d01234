// Checks what the guests of a VM report about their disk: the proof that no acknowledged and flushed write is lost.
// `wrote N` comes after N was flushed, `read N` after each boot. A number that is not found again was lost. A number
// that is reported twice was written by a guest that did not know of the first one. This class is pure.

export interface Fault {
  readonly vm: string;
  readonly host: string;
  readonly text: string;
}

export class Numbers {
  readonly #vm: string;
  /** The last number that was acknowledged, and on which host a guest reported last. */
  #wrote = 0;
  #host = '';
  boots = 0;
  readonly faults: Fault[] = [];

  constructor(vm: string) {
    this.#vm = vm;
  }

  get wrote(): number {
    return this.#wrote;
  }

  /** The host whose lines come first if several hosts have new ones: the one that reported last. */
  get speaker(): string {
    return this.#host;
  }

  /** Takes a line from the serial console of a guest of this VM. Returns whether it is a report. */
  take(host: string, line: string): boolean {
    const [, word, rest = ''] = /holdfast: (read|wrote|verify) (.*?)\r*$/.exec(line) ?? [];
    if (word === undefined) return false;
    const number = /^\d+$/.test(rest) ? Number(rest) : null;
    this.#host = host;
    if (word === 'verify' && rest.startsWith('bad')) this.#fault(host, `says "verify ${rest}"`);
    if (word === 'read' && number !== null) {
      this.boots += 1;
      if (number < this.#wrote) {
        this.#fault(host, `read ${number}, and ${this.#wrote} had been acknowledged`);
      }
    }
    if (word === 'wrote' && number !== null) {
      if (number <= this.#wrote) {
        this.#fault(host, `wrote ${number}, and ${this.#wrote} had been acknowledged`);
      }
      this.#wrote = Math.max(this.#wrote, number);
    }
    return true;
  }

  #fault(host: string, text: string): void {
    this.faults.push({ vm: this.#vm, host, text });
  }
}
