// Bounds the wait for a check, so that one that hangs does not hide the other findings.

export function within<T>(limitMs: number, work: Promise<T>, failure: Error): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(failure), limitMs);
    void work.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
