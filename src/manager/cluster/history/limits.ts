// The bounds of the history.

const dayMs = 86_400_000;

export const historyLimits = {
  retentionMs: 90 * dayMs,
  /** Of a longer time without any event, only this much counts as age: the clock may have jumped. */
  maxGapMs: 7 * dayMs,
  /** For the events of one host, and for all files on a host. */
  maxBytesOfHost: 32 * 2 ** 20,
  maxBytes: 128 * 2 ** 20,
  /** A file counts as at least this size, which bounds the number of files. */
  minFileBytes: 8192,
  /** A segment is small enough to be parsed between two heartbeats, and expires as a whole. */
  segmentEvents: 256,
  segmentMs: dayMs,
  /** Events that wait in memory for a full or hung device. */
  maxUnwrittenEvents: 10_000,
  maxTextChars: 2000,
  maxDetailsChars: 4000,
  writeDelayMs: 100,
  writeRetryMs: 10_000,
  /** A write that takes longer is reported as a problem. */
  slowWriteMs: 10_000,
  expiryIntervalMs: 3_600_000,
  copies: 2,
  /** The pause before each batch of copies, and the size of a batch. Heartbeats share the connection. */
  copyDelayMs: 20,
  batchChars: 32 * 1024,
  /** A witness's line may be narrow, and a failover needs it for votes. */
  witnessBatchChars: 8 * 1024,
  copyRetryMs: 1000,
  /** A host that has refused so many batches in a row is passed over for `passOverMs`. */
  copyAttempts: 5,
  passOverMs: 30_000,
  replyChars: 256 * 1024,
  /** A search ends its page after this time, and waits as long for one read. */
  searchMs: 900,
  /** For each network. Twice this time is less than a client waits. */
  requestTimeoutMs: 2000,
  followIntervalMs: 500,
  stopTimeoutMs: 500,
} as const;

export type HistoryLimits = { readonly [Key in keyof typeof historyLimits]: number };
