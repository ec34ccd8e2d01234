// The log port. A line records one decision or one fault: a sentence, plus fields to search by.

export type LogFields = Readonly<Record<string, string | number | boolean | null | undefined>>;

export interface Log {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
  /** A log that adds the name of a module to each line, in the field `room`. */
  child(room: string): Log;
}
