// The error for an invalid command line, or an invalid file that a user has named.

export class UsageError extends Error {
  readonly hint: string;
  constructor(message: string, hint = 'Run the command with --help for its usage.') {
    super(message);
    this.name = 'UsageError';
    this.hint = hint;
  }
}

/** Its hint is about a file on the user's machine, and does not fit a download. */
export class LocalFileError extends UsageError {}
