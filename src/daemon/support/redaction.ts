// Removes secrets from what goes into a support bundle. The first defence is that the bundle reads only listed files,
// and no key file, store or guest console. This is the second: by field name, by known value, and by pattern.

const redacted = '[redacted]';

/** Settings whose values are safe to show. Those of any other kind, also of a newer release, count as secrets. */
const publicSettings = new Set([
  'addressClaim',
  'maintenance',
  'hostSite',
  'fenceFaults',
  'disarmed',
  'timingProfile',
  'secondPath',
  'voteRetreat',
  'preferredSite',
  'daemonGrace',
  'encryptedDevices',
  'admission',
  'balancing',
  'migrationLimits',
  'repairPriority',
  'recycleBin',
  'snapshotWarning',
  'auditRetention',
  'partialReplicas',
  'migrationRate',
  'storageMonitors',
  'shutdown',
  'update',
  'updateProgress',
  'networkChange',
  'networkProgress',
  'remoteAccess',
]);

/** `append` is a guest's kernel command line. */
const secretField =
  /^(cloudInit|userData|unattend|sshKeys|append|url|digest)$|password|secret|token$/i;

const secretPatterns: readonly RegExp[] = [
  // The excerpt of a log may begin or end within a key.
  /-----BEGIN [A-Z ]*PRIVATE KEY-----(?:[\w+/=\s]|\\n)*(?:-----END [A-Z ]*PRIVATE KEY-----)?/g,
  /^[A-Za-z0-9+/]{64}$/gm,
  /\bholdfast-[a-z]+-v\d+\.[\w.-]+/g,
  /\bBearer [\w.~+/=-]+/gi,
  /\bscrypt:[\w:-]+/g,
  /\bhttps?:\/\/[^\s"\\]+/gi,
];

/** Shorter strings, such as names and roles, would match harmless text. */
const minSecretLength = 16;

export class Redactor {
  readonly #known = new Set<string>();

  /** Returns a copy without the values of secret fields. */
  value(value: unknown): unknown {
    if (Array.isArray(value)) return value.map((item) => this.value(item));
    if (typeof value !== 'object' || value === null) return value;
    const fields = value as Record<string, unknown>;
    // A pending change of a VM names its field in a value.
    const isSecretChange = typeof fields['field'] === 'string' && secretField.test(fields['field']);
    return Object.fromEntries(
      Object.entries(fields).map(([key, inner]) => {
        const isSecret = secretField.test(key) || (isSecretChange && key === 'active');
        return [key, isSecret && inner !== null ? redacted : this.value(inner)];
      }),
    );
  }

  /** Returns the content of `settings.json` without its secrets, and remembers them for `text`. */
  settings(file: unknown): unknown {
    const { entries, incomplete } = file as {
      entries: { kind: string; value: unknown }[];
      incomplete: unknown;
    };
    const shown = entries.map((entry) =>
      publicSettings.has(entry.kind) ? entry : { ...entry, value: this.#hide(entry.value) },
    );
    return { entries: shown, incomplete };
  }

  /** Call this last, when all secrets are known. */
  text(text: string): string {
    let result = text;
    for (const pattern of secretPatterns) result = result.replace(pattern, redacted);
    for (const secret of this.#known) result = result.replaceAll(secret, redacted);
    return result;
  }

  #hide(value: unknown): string | null {
    this.#remember(value);
    return value === null ? null : redacted;
  }

  #remember(value: unknown): void {
    if (typeof value === 'object' && value !== null) {
      // The event types that a notification selects must stay readable in the logs.
      for (const [key, inner] of Object.entries(value)) if (key !== 'events') this.#remember(inner);
    }
    if (typeof value !== 'string' || value.length < minSecretLength) return;
    this.#known.add(value).add(JSON.stringify(value).slice(1, -1));
  }
}
