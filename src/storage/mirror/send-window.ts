// Flow control for the writes to one replica. The replica's host names a window in each acknowledgement: how much data
// may be unanswered. Further writes are held back here, so the backlog of a busy device stays with the guests that
// cause it, and does not fill the memory of the device's host.

export class SendWindow<Write extends { readonly bytes: Uint8Array }> {
  private readonly transmit: (write: Write) => boolean;
  private windowBytes = Number.POSITIVE_INFINITY;
  private unansweredBytes = 0;
  private held: Write[] = [];

  /** `transmit` returns false if the write is not to be sent any more. Otherwise `answered` must be called for it. */
  constructor(transmit: (write: Write) => boolean) {
    this.transmit = transmit;
  }

  /** A request without data is never held back. */
  send(write: Write): void {
    const mustWait = this.held.length > 0 || this.unansweredBytes >= this.windowBytes;
    if (mustWait && write.bytes.length > 0) this.held.push(write);
    else if (this.transmit(write)) this.unansweredBytes += write.bytes.length;
  }

  /** A write was acknowledged, has failed or has timed out. */
  answered({ bytes }: Write): void {
    this.unansweredBytes -= bytes.length;
    while (this.held.length > 0 && this.unansweredBytes < this.windowBytes) {
      const write = this.held.shift() as Write;
      if (this.transmit(write)) this.unansweredBytes += write.bytes.length;
    }
  }

  /** Null: there is no limit. Any window admits one write, however large. */
  resize(windowBytes: number | null): void {
    const isLimit = typeof windowBytes === 'number' && windowBytes > 0;
    this.windowBytes = isLimit ? windowBytes : Number.POSITIVE_INFINITY;
  }

  /** Forgets the writes that are held back. */
  clear(): void {
    this.held = [];
  }
}
