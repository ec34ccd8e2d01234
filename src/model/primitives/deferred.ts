// A promise that somebody else settles. Unlike one of `Promise.withResolvers`, nobody needs to await it.

export class Deferred<Value = void> {
  resolve: (value: Value) => void = () => {};
  reject: (error: unknown) => void = () => {};
  readonly promise = new Promise<Value>((resolve, reject) => {
    this.resolve = resolve;
    this.reject = reject;
  });

  constructor() {
    this.promise.catch(() => undefined);
  }
}
