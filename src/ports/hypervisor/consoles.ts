// The consoles of this machine's guests: serial port, display and logs. Serial output is always read from the log, so
// any number of readers can follow it, each at its own speed, and none of them can block the guest.

import type { VmId } from '../../model/ids.ts';

/** `serial`: what the guest wrote to its serial port. `qemu`: the messages of QEMU and the guard. */
export type LogSource = 'serial' | 'qemu';

export type ConsoleDevice = 'serial' | 'display';

export interface LogFile {
  /** Changes when the file is replaced, which makes offsets into the old file meaningless. */
  readonly id: number;
  readonly sizeBytes: number;
  /** Wall-clock time of the last write. */
  readonly modifiedMs: number;
}

export interface LogChunk {
  /** Where `bytes` begin: later than requested if that part of the log has been trimmed. */
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** A byte stream whose reader sets the pace. At most one `read` and one `write` may be pending. */
export interface ConsoleChannel {
  /** Waits for data and returns at most `maxBytes` of it; null at the end. Rejects if the stream broke. */
  read(maxBytes: number): Promise<Uint8Array | null>;
  /** Resolves when the other end can take more. */
  write(bytes: Uint8Array): Promise<void>;
  /** Also settles a pending `read` or `write`. */
  close(): void;
}

/** Every method settles in bounded time, also if the guest or the device with its files hangs. */
export interface GuestConsoles {
  /** Returns null if the VM has no such log on this host. */
  statLog(vm: VmId, source: LogSource): Promise<LogFile | null>;
  /** Returns the offset at which the last `lines` lines begin. */
  tailOffset(vm: VmId, source: LogSource, lines: number): Promise<number>;
  readLog(vm: VmId, source: LogSource, offset: number, maxBytes: number): Promise<LogChunk>;
  hasDevice(vm: VmId, device: ConsoleDevice): Promise<boolean>;
  /** Resolves when the guest's serial port has received the bytes. Rejects with `timeout` if the guest does not read
   * them; the rest is then discarded. Writes to one VM do not interleave. */
  writeSerial(vm: VmId, bytes: Uint8Array): Promise<void>;
  /** Connects to the guest's VNC server. */
  openVnc(vm: VmId): Promise<ConsoleChannel>;
  /** Captures the display. The channel yields one PNG file and takes no writes. */
  openScreenshot(vm: VmId): Promise<ConsoleChannel>;
}
