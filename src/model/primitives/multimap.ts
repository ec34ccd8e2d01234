// Maps that have a list for each key.

export function append<Key, Value>(lists: Map<Key, Value[]>, key: Key, value: Value): void {
  lists.getOrInsertComputed(key, () => []).push(value);
}
