// The port for a small local file that is replaced atomically: after a crash at any moment it has either its old or its
// new content.

export interface SmallFile {
  /** Null if there is no file yet. */
  read(): Promise<string | null>;
  /** Resolves when the content is durable. Rejects with `disk-full` or `disk-error`; the old content then remains. */
  write(content: string): Promise<void>;
}
