// Cluster settings for tests without hosts: one map that all users share, with no file and no network.

import { Mutex } from '../../src/model/primitives/mutex.ts';
import type { ClusterSettings, SetSetting } from '../../src/model/settings/settings.ts';

export function memorySettings(): Omit<ClusterSettings, 'set'> & { set: SetSetting } {
  const kinds = new Map<string, Map<string, never>>();
  const listeners = new Set<() => void>();
  const all = (kind: string) => kinds.get(kind) ?? new Map<string, never>();
  const turns = new Mutex();
  const settings: ReturnType<typeof memorySettings> = {
    all,
    get: (kind, key = '') => all(kind).get(key) ?? null,
    async set(kind, value, key = '') {
      const values = new Map(all(kind));
      if (value === null) values.delete(key);
      else values.set(key, value as never);
      kinds.set(kind, values);
      for (const listener of [...listeners]) listener();
      return { durableOn: [], pendingOn: [] };
    },
    edit: (work, condition) =>
      turns.run(async () => {
        await condition?.();
        return work(settings.set, (counter, write) => write(counter));
      }),
    change: (kind, changed, key, condition) =>
      settings.edit((set) => set(kind, changed(settings.get(kind, key)), key), condition),
    versionOf: () => null,
    catchUp: async () => {},
    isDamaged: () => false,
    onChange(listener) {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
  };
  return settings;
}
