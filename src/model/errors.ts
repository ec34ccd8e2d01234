// The catalogue of errors: each has a code, a sentence that says what happened to whom and why, and
// what to do about it. Code branches on `code`, people read the rest.

export const errorCatalogue = {
  'unknown-vm': 'Run `holdfast vm list` to see the VMs that this host knows.',
  'unknown-host': 'Run `holdfast host list` to see the hosts.',
  'unknown-object':
    'Run `holdfast object list` to see the objects, `holdfast policy list` the policies.',
  'name-in-use': 'Choose another name.',
  'bad-request': 'Correct what is named.',
  'policy-unsatisfiable': 'Add hosts, bring back the missing ones, or choose a smaller policy.',
  'no-capacity': 'Free some space or memory, or add a host.',
  inaccessible: 'Bring back the named hosts or the storage network between them.',
  'lock-held': 'Stop what has the VM, or wait for its lease to end.',
  'not-protected': 'The VM has been switched off meanwhile; nothing needs to be done.',
  'last-copy': 'Bring the host back; or give them up for good: `holdfast host remove --force`.',
  conflict:
    'Put right what stands in the way, or look at what has changed meanwhile, and try again.',
  'already-running': 'Nothing needs to be done; or stop it first, where it must not run.',
  'not-running': 'Nothing needs to be done.',
  'outcome-unknown': 'The change may or may not have happened; look at the object and try again.',
  fenced: 'A newer holder has opened the disk; this host must not use it any more.',
  'not-a-voter': 'The host has another store than the one that the object was placed on.',
  'store-damaged':
    'Run `holdfast object list --problems`; then move the content of the store away, and do not delete it: it may have the last copy of a disk.',
  'disk-full': 'Free some space on the named host.',
  'disk-error': 'Look at the device of the named host.',
  'sync-failed': 'Look at the device of the named host: it may have lost what was written to it.',
  'bad-block':
    'Look at the device of the named host. Another copy replaces the block where there is one; what overwrites it whole heals it, too.',
  'unsettled-block': 'Nothing needs to be done: the writer of the disk settles it.',
  timeout: 'Look whether the named host is up and reachable.',
  unreachable: 'Look whether the named host is up and reachable.',
  'path-unusable':
    'Put right on the named host what is not found or usable there, or start the VM on another host (`vm start --on`).',
  'guest-failed': 'Look into the named log.',
  unauthorized:
    'Make a new token: `holdfast host token`, on a host that has the key of the cluster.',
  'no-master': 'Wait for the election, or look whether the HA network works.',
  'upgrade-required':
    'Upgrade every host, then run `holdfast cluster upgrade finish`. `holdfast cluster upgrade status` shows what is left.',
  stopped: 'The daemon is stopping.',
  internal: 'This is a fault of Holdfast: look into the log of the host that answered.',
} as const;

export type ErrorCode = keyof typeof errorCatalogue;

export class HoldfastError extends Error {
  readonly code: ErrorCode;
  readonly todo: string;

  /** `todo` replaces the catalogue's advice where the case has a better one. */
  constructor(code: ErrorCode, message: string, options?: { cause?: unknown; todo?: string }) {
    super(message, options);
    this.name = 'HoldfastError';
    this.code = code;
    this.todo = options?.todo ?? errorCatalogue[code];
  }
}

export function isError(error: unknown, code: ErrorCode): error is HoldfastError {
  return error instanceof HoldfastError && error.code === code;
}

/** An error of the device. `full`: no space; `missing`: no such file; `failed`: everything else. */
export class DiskError extends Error {
  readonly kind: 'full' | 'missing' | 'failed';
  constructor(kind: 'full' | 'missing' | 'failed', message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.name = 'DiskError';
    this.kind = kind;
  }
}

/** Returns a HoldfastError as it is. A device's error becomes `disk-error`, and any other exception `internal`, unless
 * the caller names a code. */
export function asHoldfastError(
  error: unknown,
  otherwise: ErrorCode = error instanceof DiskError || isSystemError(error)
    ? 'disk-error'
    : 'internal',
): HoldfastError {
  if (error instanceof HoldfastError) return error;
  const text = error instanceof Error ? error.message : String(error);
  return new HoldfastError(otherwise, text, { cause: error });
}

/** Whether a system call on a file failed. Node gives such errors `syscall` and `path`. */
function isSystemError(error: unknown): boolean {
  return error instanceof Error && 'syscall' in error && 'path' in error;
}
