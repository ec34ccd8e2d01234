// Bounds the wait for work that cannot be cancelled, such as a check of the doctor on a device that hangs.

export function within<T>(limitMs: number, work: Promise<T>, failure: Error): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(failure), limitMs);
    void work.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
