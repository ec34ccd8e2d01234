// The error catalogue. Code branches on an error's `code` and `details`; people read its message and its hint (`todo` in JSON).
//
// A default hint must fit every error with its code. Where
// no hint does, the default is empty and the throw site passes its own.

import { type Action, action, advise, type Hint, type HintOption } from './facts/action.ts';
import { type Subject } from './facts/subject.ts';
import { ownerText } from './names.ts';

export const errorCatalogue = {
  'unknown-vm': {
    meaning: 'No VM has this name or id, as far as the answering host knows.',
    ...advise`Run ${action('GET /v1/vms')} to see the VMs that this host knows.`,
  },
  'unknown-host': {
    meaning: 'The cluster has no host with this name.',
    ...advise`Run ${action('GET /v1/hosts')} to see the hosts.`,
  },
  'unknown-object': {
    meaning: 'No storage object, disk or policy has this name or id.',
    ...advise`Run ${action('GET /v1/objects')} or ${action('GET /v1/policies')} to see what exists.`,
  },
  'unknown-image': {
    meaning: 'The library has no image of this name.',
    ...advise`Run ${action('GET /v1/images')} to see the images.`,
  },
  'download-failed': {
    meaning: 'A web server could not be reached, or did not send the file.',
    hint: '',
  },
  'unknown-storage': {
    meaning: 'No storage has this name.',
    ...advise`Run ${action('GET /v1/storages')} to see the storages.`,
  },
  'unknown-project': {
    meaning: 'No project has this name, or the caller has no role in it.',
    hint: 'Run `holdfast project list` to see the projects.',
  },
  'unknown-firewall-group': {
    meaning: 'No firewall group that the caller may see has this name or id.',
    ...advise`Run ${action('GET /v1/firewall-groups')} to see the groups.`,
  },
  'unknown-private-network': {
    meaning: 'No private network that the caller may see, or the VM may use, has this name.',
    ...advise`Run ${action('GET /v1/private-networks')} to see the networks.`,
  },
  'unknown-pool': {
    meaning: 'No device pool that the caller may see has this name.',
    ...advise`Run ${action('GET /v1/device-pools')} to see the pools.`,
  },
  'quota-exceeded': {
    meaning: "The request would take a project's VMs beyond its quota.",
    hint: 'Remove or shrink VMs, disks or snapshots, or ask an admin for a larger quota.',
  },
  'unknown-task': {
    meaning: 'No task has this id. A host forgets old tasks, and all of them when it restarts.',
    ...advise`Run ${action('GET /v1/tasks')} to see the tasks.`,
  },
  'unknown-item': {
    meaning: 'The recycle bin has no such item. It may have been restored or purged.',
    ...advise`Run ${action('GET /v1/recycle-bin')} to see the items. Those of a removed VM come back with that VM.`,
  },
  'name-in-use': {
    meaning: 'The name, address or disk path is already taken.',
    hint: '',
  },
  'bad-request': {
    meaning: 'A request, a value in it or a configuration file is invalid.',
    hint: '',
  },
  'policy-unsatisfiable': {
    meaning: 'Too few hosts or devices are available for the storage policy.',
    hint: 'Add hosts, or choose a less demanding policy. `holdfast host list` shows whether any are down.',
  },
  'no-capacity': {
    meaning: 'There is not enough memory, CPU or disk space, or a limit was reached.',
    ...advise`Run ${action('GET /v1/hosts')} to see the capacity of each host.`,
  },
  inaccessible: {
    meaning: 'An object has no quorum of voters, or no in-sync replica, within reach.',
    hint: 'If `holdfast host list` shows hosts that are down, bring them back or repair the storage network. `holdfast vm why VM` says what else you can do.',
  },
  'lock-held': {
    meaning: "The VM's lock is held: the VM runs, a disk is served, or a lease has not expired.",
    hint: '',
  },
  'not-protected': {
    meaning: 'HA did not restart the VM, because it is no longer protected.',
    hint: '',
  },
  'last-copy': {
    meaning: 'Removing the host could lose the last good replica of an object.',
    hint: 'Bring the host back, or accept the loss with `holdfast host remove --force`.',
  },
  'rule-violation': {
    meaning: 'The operation would break a hard placement rule, or rules contradict each other.',
    hint: 'See the rules with `holdfast vm show NAME`, and change them with `holdfast vm set`.',
  },
  conflict: {
    meaning: 'The current state does not allow the operation, or changed during it.',
    hint: '',
  },
  'precondition-failed': {
    meaning:
      'What the request would change is no longer as its `If-Match` header or its `fingerprint` expects.',
    hint: 'Nothing was changed. Read it again, and repeat the change if it still applies.',
  },
  'idempotency-key-reused': {
    meaning: 'The `Idempotency-Key` of the request was used for a different request.',
    hint: 'Use a new key for each request, and the same key only to retry it.',
  },
  'already-running': {
    meaning: 'The VM is running, and the operation needs it powered off.',
    hint: '',
  },
  'not-running': {
    meaning: 'The VM is off, paused or still starting, and the operation needs it running.',
    hint: '',
  },
  'outcome-unknown': {
    meaning: 'The connection or the quorum was lost after a change had been sent.',
    hint: 'The change may or may not have happened. Check before you try again.',
  },
  fenced: {
    meaning: 'Another host has taken the lock, so this one may no longer use the disk.',
    hint: '',
  },
  'not-a-voter': {
    meaning: 'The host does not hold the object, for example because its store was replaced.',
    hint: '',
  },
  'store-damaged': {
    meaning: "A host's store or device is corrupt, or was rolled back to an older state.",
    ...advise`Run ${action('GET /v1/objects', { query: { problems: true } })}, then move the store's content away. Do not delete it: it may hold the last replica of a disk.`,
  },
  'disk-full': {
    meaning: 'A device has no space left.',
    hint: 'Free space on the device.',
  },
  'disk-error': {
    meaning: 'A device or file returned an I/O error.',
    hint: 'Check the device and the kernel log of its host.',
  },
  'sync-failed': {
    meaning: 'A flush to a device failed, so recent writes to it may be lost.',
    hint: 'Check the device and the kernel log of its host.',
  },
  'bad-block': {
    meaning: 'A block does not match its checksum.',
    hint: 'Check the device. The block is repaired from another replica if there is one, or by overwriting all of it.',
  },
  'unsettled-block': {
    meaning: "A block was being written during a crash; the disk's writer resolves it.",
    hint: '',
  },
  timeout: {
    meaning: 'A host or a guest did not answer in time.',
    hint: 'Check that the host is up and reachable.',
  },
  unreachable: {
    meaning: 'There is no connection to the host.',
    hint: 'Check that the host is up and reachable.',
  },
  'path-unusable': {
    meaning: 'The host lacks what the VM needs, such as a disk path, a bridge or a CPU model.',
    hint: 'Fix it on that host.',
  },
  'storage-refused': {
    meaning: 'Ceph cannot be used with this key, configuration or pool, or a library is missing.',
    hint: '',
  },
  'storage-unavailable': {
    meaning: "A host cannot use a Ceph storage now, or cannot fence a VM's former client.",
    ...advise`Run ${action('GET /v1/cluster')} to see what the hosts find, and check Ceph with \`ceph status\`.`,
  },
  'repository-unusable': {
    meaning: 'A backup repository is missing, is not the expected one, or returned an I/O error.',
    hint: 'Check the path, and that the share is mounted on every host.',
  },
  'wrong-key': {
    meaning: 'The key of a backup repository is missing, unreadable or wrong.',
    hint: '',
  },
  'unknown-backup': {
    meaning: 'The repository has no backup with this id.',
    hint: 'Run `holdfast backup list --from DIR` to see the backups.',
  },
  'backup-damaged': {
    meaning: 'A file or chunk of a backup is corrupt or missing.',
    hint: 'Run `holdfast backup verify --from DIR` to see which backups are intact.',
  },
  'unknown-file': {
    meaning: 'A backup has no file system, folder or file at this path.',
    hint: 'List the folder above it to see the names.',
  },
  'files-unreadable': {
    meaning: 'A file or file system in a backup cannot be read, or the host lacks libguestfs.',
    hint: 'The guest itself may be able to read it: restore the backup as a new VM.',
  },
  'guest-failed': {
    meaning: 'The guest could not be started.',
    hint: 'If QEMU was started, `holdfast vm logs VM --qemu` shows its messages.',
  },
  'migration-failed': {
    meaning: 'A live migration has failed or was cancelled.',
    hint: '',
  },
  unauthorized: {
    meaning: 'The join token is invalid, expired or used, or the host cannot issue tokens.',
    ...advise`Create a token with ${action('POST /v1/hosts/tokens')} on a host that has the key of the cluster CA.`,
  },
  unauthenticated: {
    meaning:
      'The API token or the password is missing or invalid, or a certificate is not the expected one.',
    hint: 'Log in with `holdfast login URL`.',
  },
  'code-required': {
    meaning: 'The password is right, and the login also needs a code of the second factor.',
    hint: 'Give a code from your authenticator app, or a recovery code.',
  },
  'enrolment-required': {
    meaning:
      'The password is right, but the user lacks the second factor that the cluster requires.',
    hint: 'Set one up: log in to the web UI, or run `holdfast login URL` in a terminal.',
  },
  'provider-failed': {
    meaning:
      'The identity provider or LDAP directory is unreachable, refused a sign-in, or sent an unusable answer.',
    hint: '',
  },
  forbidden: {
    meaning: "The caller's role does not allow the request.",
    hint: '',
  },
  'rate-limited': {
    meaning:
      'The host is overloaded, there are too many login attempts, or a user has too many open requests.',
    hint: 'Try again in a minute.',
  },
  'unknown-user': {
    meaning: 'No user has this name or id.',
    ...advise`Run ${action('GET /v1/users')} to see the users.`,
  },
  'unknown-token': {
    meaning: 'No valid API token that the caller may see has this id.',
    ...advise`Run ${action('GET /v1/tokens')} to see the tokens.`,
  },
  'no-master': {
    meaning: 'No HA master is elected, or the host that was asked is not the master.',
    hint: 'Wait for the election. If no master is elected, check the HA network.',
  },
  'upgrade-required': {
    meaning: 'The operation needs a higher feature level, or a newer release on some host.',
    ...advise`Upgrade every host, then run ${action('POST /v1/cluster/upgrade/finish')}. \`holdfast cluster upgrade status\` shows what is left.`,
  },
  stopped: {
    meaning: 'The daemon is stopping, or the operation was cancelled.',
    hint: '',
  },
  internal: {
    meaning: 'An unexpected exception: a bug in Holdfast.',
    hint: 'This is a bug in Holdfast. See the log of the host that answered.',
  },
} as const;

export type ErrorCode = keyof typeof errorCatalogue;

/** What code asks about an error where its `code` says too little. */
export type ErrorDetails =
  /** `path` leads from the request's root to the key, and `problem` does not repeat it. */
  | { readonly kind: 'invalid-field'; readonly path: readonly string[]; readonly problem: string }
  | { readonly kind: keyof typeof plainErrorKinds };

export const plainErrorKinds = {
  'missing-bridge': 'No host has a bridge that the VM needs.',
  'being-created': 'Another request is creating or removing a VM of this name.',
  'no-repository': 'There is no backup repository at the path.',
  'repository-gone': 'The cluster had a repository there. `newRepository` creates another.',
  'cancelled-by-user': 'A user has cancelled the task.',
  'import-cancelled': 'The import was cancelled, or its client has left.',
  'needs-purge':
    'The request would destroy an item of the recycle bin, or delete data that the bin cannot keep. `purge` allows that.',
  'pause-too-long':
    "The guest's QEMU has a defect, and avoiding it would pause the guest for too long.",
  'image-in-use': "A Ceph client that is not the VM's has its image open. `force` starts the VM.",
  'disk-locked': "Another process holds QEMU's lock on a disk at a path.",
  'replica-damaged': "A replica's files are not as Holdfast has left them.",
  'io-error': 'A disk has answered one request with an I/O error, and is still connected.',
  'unreadable-block':
    'A copy has met a block that no replica can read. `skipUnreadable` copies the rest.',
  overloaded:
    'The host has shed the request, which has had no effect. Repeat it after `Retry-After`.',
  'unknown-route': "The host's release lacks the route.",
  'untrusted-certificate': "The client does not trust the host's certificate.",
} as const;

/** A message, with the `reason` that it gives after it has named its subject. */
export type Statement = string | { readonly message: string; readonly reason: string };

/** `VM web: REASON`, or another beginning. */
export function aboutVm(name: string, reason: string, lead = ownerText(name)): Statement {
  return { message: `${lead}: ${reason}`, reason };
}

interface ErrorOptions {
  readonly cause?: unknown;
  /** Replaces the catalogue's hint; an empty one prints no hint line. */
  readonly hint?: string | Hint | undefined;
  /** Those of a hint that is only text by now. */
  readonly actions?: readonly Action[] | undefined;
  readonly options?: readonly HintOption[] | undefined;
  /** Each VM that the error names, other than the one that was asked about. Absent: those of its cause, or none. */
  readonly subjects?: readonly Subject[] | undefined;
  readonly details?: ErrorDetails | undefined;
}

const shortageHint =
  'The host has run out of file descriptors or kernel memory. Raise the limit of its daemon with `prlimit` and `LimitNOFILE`, and try again.';

export class HoldfastError extends Error {
  readonly code: ErrorCode;
  /** The message without its subject, for a text that names the subject itself. */
  readonly reason: string;
  readonly hint: string;
  readonly actions: readonly Action[];
  readonly options: readonly HintOption[];
  /** Undefined: it is not known which VMs the error names, so the member of a project does not get its words. */
  readonly subjects: readonly Subject[] | undefined;
  readonly details: ErrorDetails | undefined;

  constructor(code: ErrorCode, said: Statement, options?: ErrorOptions) {
    super(typeof said === 'string' ? said : said.message, options);
    this.name = 'HoldfastError';
    this.code = code;
    this.reason = typeof said === 'string' ? said : said.reason;
    const usual = isShortage(options?.cause) ? shortageHint : errorCatalogue[code];
    const { hint = usual, actions = [] } = options ?? {};
    this.hint = typeof hint === 'string' ? hint : hint.hint;
    this.actions = typeof hint === 'object' && 'actions' in hint ? hint.actions : actions;
    this.options = (typeof hint === 'object' && 'actions' in hint ? hint : options)?.options ?? [];
    this.subjects = subjectsOf(code, options);
    this.details = options?.details;
  }
}

/** The refusal of the request's key `key`, in a sentence that is clear without that key. */
export function badField(key: string, problem: string, hint?: string | Hint): HoldfastError {
  const details = { kind: 'invalid-field', path: [key], problem } as const;
  return new HoldfastError('bad-request', problem, { hint, details });
}

/** These are about other VMs, or can quote anything, so an error must say what it names, even if that is nothing. */
const codesAboutOthers: readonly ErrorCode[] = [
  'name-in-use',
  'rule-violation',
  'migration-failed',
  'internal',
];

function subjectsOf(code: ErrorCode, options: ErrorOptions = {}): readonly Subject[] | undefined {
  if ('subjects' in options) return options.subjects;
  if (options.cause instanceof HoldfastError) return options.cause.subjects;
  return codesAboutOthers.includes(code) ? undefined : [];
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

/** Whether a system call failed for lack of file descriptors or kernel memory, which says nothing about a device. */
export function isShortage(error: unknown): boolean {
  const { code, cause } = (error ?? {}) as { code?: unknown; cause?: unknown };
  if (code === 'EMFILE' || code === 'ENFILE' || code === 'ENOMEM') return true;
  return cause !== undefined && isShortage(cause);
}

/** For `catch`: an error with this code gives `value`, and any other is thrown again. */
export function ifError<Value>(code: ErrorCode, value: Value): (error: unknown) => Value {
  return (error) => {
    if (isError(error, code)) return value;
    throw error;
  };
}

/** For `catch`: a file that does not exist gives `value`, and any other failure is thrown again. */
export function ifMissing<Value>(value: Value): (error: unknown) => Value {
  return (error) => {
    if ((error as { code?: unknown }).code === 'ENOENT') return value;
    throw error;
  };
}

/** An error as JSON: between hosts, threads and processes, and in replies. */
export type ErrorData = {
  readonly code: ErrorCode;
  readonly message: string;
  /** The hint, by its name in JSON. */
  readonly todo: string;
  readonly reason?: string;
  readonly actions?: readonly Action[];
  readonly options?: readonly HintOption[];
  readonly subjects?: readonly Subject[];
  readonly details?: ErrorDetails;
};

export function errorData(error: unknown, otherwise?: ErrorCode): ErrorData {
  const { code, message, hint, reason, actions, options, subjects, details } = asHoldfastError(
    error,
    otherwise,
  );
  return {
    code,
    message,
    todo: hint,
    ...(reason !== message && { reason }),
    ...(actions.length > 0 && { actions }),
    ...(options.length > 0 && { options }),
    ...(subjects && { subjects }),
    ...(details && { details }),
  };
}

export function errorFrom(
  data: Partial<Omit<ErrorData, 'code'>> & { code: string; message: string },
): HoldfastError {
  // A code of a newer release. It must not become `bad-request`, which proves to a proposer that the voter did nothing.
  const code = data.code in errorCatalogue ? (data.code as ErrorCode) : 'internal';
  const { message, todo: hint, reason = message } = data;
  return new HoldfastError(code, { message, reason }, { ...data, hint, subjects: data.subjects });
}

/** The same error with more in its message. It keeps its data, and its hint unless another is given. */
export function reworded(
  cause: unknown,
  text: (message: string) => Statement,
  hint?: string | Hint,
): HoldfastError {
  const error = asHoldfastError(cause);
  const [whole, short] = [text(error.message), text(error.reason)];
  const message = typeof whole === 'string' ? whole : whole.message;
  const reason = typeof short === 'string' ? short : short.reason;
  const { code, subjects, details } = error;
  return new HoldfastError(
    code,
    { message, reason },
    { cause, hint: hint ?? error, subjects, details },
  );
}

/** The same error with another hint. */
export function withHint(cause: unknown, hint: string | Hint): HoldfastError {
  return reworded(cause, (message) => message, hint);
}

/** For a reader on another host: the message may say "here", or name files that each host has. */
export function namingHost(cause: unknown, host: string): HoldfastError {
  const error = asHoldfastError(cause);
  return error.message.includes(host) ? error : reworded(error, (why) => `${host}: ${why}`);
}
