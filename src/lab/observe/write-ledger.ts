// Checks what a VM's guests report about their disk, to prove that no flushed write is lost. `wrote N` comes after N
// was flushed, `read N` after each boot. A number that is not read back was lost. A number that is written twice comes
// from a guest that did not see the first write. This class is pure.

export interface Fault {
  readonly vm: string;
  readonly host: string;
  readonly text: string;
}

export class WriteLedger {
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
  get lastHost(): string {
    return this.#host;
  }

  /** Takes a line from the serial console of a guest of this VM. Returns whether it is a report. */
  take(host: string, line: string): boolean {
    const [, word, rest = ''] = /holdfast: (read|wrote|verify) (.*?)\r*$/.exec(line) ?? [];
    if (word === undefined) return false;
    const number = /^\d+$/.test(rest) ? Number(rest) : null;
    this.#host = host;
    if (word === 'verify' && rest.startsWith('bad')) this.#fault(host, `reports "verify ${rest}"`);
    if (word === 'read' && number !== null) {
      this.boots += 1;
      if (number < this.#wrote) {
        this.#fault(host, `read ${number}, but ${this.#wrote} had been acknowledged`);
      }
    }
    if (word === 'wrote' && number !== null) {
      if (number <= this.#wrote) {
        this.#fault(host, `wrote ${number}, but ${this.#wrote} had been acknowledged`);
      }
      this.#wrote = Math.max(this.#wrote, number);
    }
    return true;
  }

  #fault(host: string, text: string): void {
    this.faults.push({ vm: this.#vm, host, text });
  }
}
